import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import rapport.ApiClient;
import rapport.ApiException;
import rapport.api.CustomersApi;
import rapport.api.EventsApi;
import rapport.api.PlaybooksApi;
import rapport.model.*;

/** A walk of a client that openapi-generator makes: from consent to erasure, errors included. */
public class Walk {
  private static final String ANN = "ann-java";

  interface Call {
    void make() throws ApiException;
  }

  static <T> T retrying(Callable<T> call) throws Exception {
    for (int attempt = 0; attempt < 4; attempt++) {
      long delayMs = 200L << attempt;
      try {
        return call.call();
      } catch (ApiException error) {
        if (error.getCode() == 429 || error.getCode() == 503) {
          delayMs = error.getResponseHeaders().firstValue("retry-after").map(it -> Long.parseLong(it) * 1000).orElse(delayMs);
        } else if (!(error.getCause() instanceof IOException)) {
          throw error;
        }
      }
      Thread.sleep(delayMs);
    }
    return call.call();
  }

  static void check(Object found, Object expected) {
    if (!expected.equals(found)) throw new AssertionError(found + " is not " + expected);
  }

  static ProblemAnswer refused(Call call, ErrorCode code) throws Exception {
    try {
      call.make();
    } catch (ApiException error) {
      ProblemAnswer problem = new ObjectMapper().readValue(error.getResponseBody(), ProblemAnswer.class);
      check(problem.getCode(), code);
      return problem;
    }
    throw new AssertionError(code + " was expected");
  }

  public static void main(String[] arguments) throws Exception {
    ApiClient client = new ApiClient().setReadTimeout(Duration.ofSeconds(10));
    client.updateBaseUri(arguments[0]);
    CustomersApi customers = new CustomersApi(client);

    ConsentNote marketing = new ConsentNote().purpose("marketing").channel("any").state(ConsentWord.GRANTED);
    ConsentNote profiling = new ConsentNote().purpose("profiling").channel("any").state(ConsentWord.GRANTED);
    check(customers.putConsents(ANN, List.of(marketing, profiling)).getNoted(), 2L);
    check(customers.patchTags(ANN, new TagsPatch().source("crm").set(Map.of("age", 31))).getChanged(), 1L);

    var event = new CloudEvent().specversion("1.0").id("1").source("/test").type("test.usage").subject(ANN).data(Map.of("mb", 12000));
    var counts = retrying(() -> new EventsApi(client).postEvents(event));

    var question = new DecisionQuestion().channel("desk").requestId("call-1");
    var decision = retrying(() -> customers.decide(ANN, question));

    var offer = decision.getItems().get(0).getOffer();
    var response = new ResponseReport().decisionId(decision.getDecisionId()).offer(offer).response(ResponseWord.REJECTED).responseId("answer-1");
    var result = retrying(() -> customers.postResponse(ANN, response));

    // The node had applied the attempts whose responses were lost.
    check(counts.getAccepted(), 0L);
    check(counts.getDuplicate(), 1L);
    check(result.getCode(), NotAppliedWord.REPEATED);
    check(decision.getDirection(), DirectionWord.INBOUND);
    check(offer, "data-xl");
    String id = decision.getDecisionId();
    check(customers.explainDecision(ANN, id, "senior").getCandidates().get(0).getStage(), StageWord.ELIGIBLE);

    refused(() -> customers.decide(ANN, new DecisionQuestion().channel("dsk")), ErrorCode.UNKNOWN_CHANNEL);
    PlaybookUpload playbook = new PlaybookUpload().addFilesItem(new PlaybookFile().name("all.yaml").text("offerz: []"));
    ProblemAnswer invalid = refused(() -> new PlaybooksApi(client).postPlaybook(playbook, null, null, null), ErrorCode.INVALID_PLAYBOOK);
    check(invalid.getMistakes().get(0).getLine(), 1L);

    check(customers.eraseCustomer(ANN).getRemoved().getDecisions(), 1L);
  }
}
