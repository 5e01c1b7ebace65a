// A walk of a client that openapi-typescript describes: from consent to erasure, errors included.
import createClient from "openapi-fetch";
import type { components, paths } from "./rapport.js";

type Problem = components["schemas"]["ProblemAnswer"];
declare const process: { argv: string[] };

async function retrying(request: Request): Promise<Response> {
  const send = () => fetch(request.clone(), { signal: AbortSignal.timeout(10_000) });
  for (let attempt = 0; attempt < 4; attempt++) {
    let delay = 0.2 * 2 ** attempt;
    try {
      const response = await send();
      await response.clone().arrayBuffer();
      if (![429, 503].includes(response.status)) return response;
      delay = Number(response.headers.get("retry-after") ?? delay);
    } catch {}
    await new Promise((resolve) => setTimeout(resolve, delay * 1000));
  }
  return send();
}

const client = createClient<paths>({ baseUrl: process.argv[2], fetch: retrying });
const params = { path: { id: "ann-typescript" } };

function done<T>(answer: { data?: T; error?: Problem }): T {
  if (answer.data === undefined) throw new Error(`${answer.error?.code}: ${answer.error?.detail}`);
  return answer.data;
}

function refused(answer: { error?: Problem }, code: components["schemas"]["ErrorCode"]): Problem {
  if (answer.error?.code !== code) throw new Error(`${code} was expected, not ${JSON.stringify(answer)}`);
  return answer.error;
}

function expect(what: string, found: unknown, expected: unknown) {
  if (found !== expected) throw new Error(`${what} is ${found}, not ${expected}`);
}

const granted = (purpose: string) => ({ purpose, channel: "any", state: "granted" as const });
const consents = await client.PUT("/v1/customers/{id}/consents", {
  params,
  body: [granted("marketing"), granted("profiling")],
});
expect("noted", done(consents).noted, 2);
const tags = await client.PATCH("/v1/customers/{id}/tags", { params, body: { source: "crm", set: { age: 31 } } });
expect("changed", done(tags).changed, 1);

const event = { specversion: "1.0", id: "1", source: "/test", type: "test.usage", subject: params.path.id, data: { mb: 12000 } };
const counts = done(await client.POST("/v1/events", { body: event }));

const question = { channel: "desk", request_id: "call-1" };
const decision = done(await client.POST("/v1/customers/{id}/decisions", { params, body: question }));

const offer = decision.items[0]?.offer;
const response = { decision_id: decision.decision_id, offer, response: "rejected", response_id: "answer-1" } as const;
const result = done(await client.POST("/v1/customers/{id}/responses", { params, body: response }));

// The node had applied the attempts whose responses were lost.
expect("accepted", counts.accepted, 0);
expect("duplicate", counts.duplicate, 1);
expect("code", result.code, "repeated");
expect("direction", decision.direction, "inbound");
expect("offer", offer, "data-xl");
const explained = await client.GET("/v1/customers/{id}/decisions/{decision_id}", {
  params: { path: { ...params.path, decision_id: decision.decision_id }, query: { offer: "senior" } },
});
expect("stage", done(explained).candidates[0]?.stage, "eligible");

refused(await client.POST("/v1/customers/{id}/decisions", { params, body: { channel: "dsk" } }), "unknown_channel");
const playbook = { files: [{ name: "all.yaml", text: "offerz: []" }] };
const mistakes = refused(await client.POST("/v1/playbooks", { body: playbook }), "invalid_playbook").mistakes;
expect("line", mistakes?.[0]?.line, 1);

expect("removed", done(await client.DELETE("/v1/customers/{id}", { params })).removed.decisions, 1);
