// A walk of a client that ogen makes: from consent to erasure, errors included.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"walk/rapport"
)

const ann = "ann-go"

func done[T any](answer T, err error) T {
	if err != nil {
		panic(err)
	}
	return answer
}

func expect(found, expected any) {
	if found != expected {
		panic(fmt.Sprintf("%v is not %v", found, expected))
	}
}

func refused(err error, code rapport.ErrorCode) rapport.ProblemAnswer {
	var problem *rapport.ProblemStatusCode
	if !errors.As(err, &problem) {
		panic(fmt.Sprintf("%v was expected, not %v", code, err))
	}
	expect(problem.Response.Code, code)
	return problem.Response
}

// A node with authentication disabled ignores it.
type token string

func (secret token) Token(context.Context, rapport.OperationName) (rapport.Token, error) {
	return rapport.Token{Token: string(secret)}, nil
}

type retrying struct{}

func (retrying) Do(request *http.Request) (*http.Response, error) {
	for attempt := 0; ; attempt++ {
		delay := 200 * time.Millisecond << attempt
		response, err := (&http.Client{Timeout: 10 * time.Second}).Do(request)
		if err == nil {
			var body []byte
			body, err = io.ReadAll(response.Body)
			response.Body.Close()
			response.Body = io.NopCloser(bytes.NewReader(body))
			if after, err := time.ParseDuration(response.Header.Get("retry-after") + "s"); err == nil {
				delay = after
			}
		}
		if attempt == 4 || err == nil && response.StatusCode != 429 && response.StatusCode != 503 {
			return response, err
		}
		time.Sleep(delay)
		if request.GetBody != nil {
			request.Body = done(request.GetBody())
		}
	}
}

func main() {
	ctx := context.Background()
	client := done(rapport.NewClient(os.Args[1], token(os.Getenv("RAPPORT_TOKEN")), rapport.WithClient(retrying{})))

	granted := func(purpose string) rapport.ConsentNote {
		return rapport.ConsentNote{Purpose: purpose, Channel: "any", State: rapport.ConsentWordGranted}
	}
	consents := []rapport.ConsentNote{granted("marketing"), granted("profiling")}
	noted := done(client.PutConsents(ctx, consents, rapport.PutConsentsParams{ID: ann}))
	expect(noted.Response.Noted, int64(2))
	tags := rapport.TagsPatch{Source: "crm", Set: rapport.NewOptTagsPatchSet(rapport.TagsPatchSet{"age": []byte("31")})}
	changed := done(client.PatchTags(ctx, &tags, rapport.PatchTagsParams{ID: ann}))
	expect(changed.Response.Changed, int64(1))

	event := rapport.CloudEvent{
		Specversion: "1.0", ID: "1", Source: "/test", Type: "test.usage", Subject: ann, Data: []byte(`{"mb": 12000}`),
	}
	counts := done(client.PostEvents(ctx, &event))

	question := rapport.DecisionQuestion{Channel: "desk", RequestID: rapport.NewOptNilString("call-1")}
	decision := done(client.Decide(ctx, &question, rapport.DecideParams{ID: ann})).Response

	response := rapport.ResponseReport{
		DecisionID: rapport.NewOptNilString(decision.DecisionID),
		Offer:      rapport.NewOptNilString(decision.Items[0].Offer),
		Response:   rapport.ResponseWordRejected,
		ResponseID: rapport.NewOptNilString("answer-1"),
	}
	result := done(client.PostResponse(ctx, &response, rapport.PostResponseParams{ID: ann})).Response

	// The node had applied the attempts whose responses were lost.
	expect(counts.Accepted, int64(0))
	expect(counts.Duplicate, int64(1))
	expect(result.Code.Value, rapport.NotAppliedWordRepeated)
	expect(decision.Direction, rapport.DirectionWordInbound)
	expect(decision.Items[0].Offer, "data-xl")
	why := rapport.ExplainDecisionParams{ID: ann, DecisionID: decision.DecisionID, Offer: rapport.NewOptString("senior")}
	expect(done(client.ExplainDecision(ctx, why)).Response.Candidates[0].Stage, rapport.StageWordEligible)

	question = rapport.DecisionQuestion{Channel: "dsk"}
	_, err := client.Decide(ctx, &question, rapport.DecideParams{ID: ann})
	refused(err, rapport.ErrorCodeUnknownChannel)
	playbook := rapport.PlaybookUpload{Files: []rapport.PlaybookFile{{Name: "all.yaml", Text: "offerz: []"}}}
	_, err = client.PostPlaybook(ctx, &playbook, rapport.PostPlaybookParams{})
	expect(refused(err, rapport.ErrorCodeInvalidPlaybook).Mistakes[0].Line, int64(1))

	erased := done(client.EraseCustomer(ctx, rapport.EraseCustomerParams{ID: ann}))
	expect(erased.Response.Removed.Decisions, int64(1))
}
