# Lets Schemathesis make requests from /api/openapi, valid and invalid ones. None may have status 500, and each answer must be as the document says.
# Arguments: the URL of a node, the number of requests for each route, a seed, and as JSON a value for each name in a path.
import json
import sys
import zlib

import hypothesis
import schemathesis
from schemathesis.specs.openapi import checks

url, examples, seed, names = sys.argv[1], int(sys.argv[2]), int(sys.argv[3]), json.loads(sys.argv[4])
login = ("guest", "guest")
schema = schemathesis.openapi.from_url(f"{url}/api/openapi", auth=login)
# These rightly take a node or a replica away.
left_out = ("/leave", "/rebuild", "/drain")
conformance = [checks.status_code_conformance, checks.content_type_conformance]
counts = {"requests": 0, "successes": 0}


def send(case):
    # Random names do not exist, so most requests get those that do.
    for name, value in (case.path_parameters or {}).items():
        if zlib.crc32(repr(value).encode()) % 4 > 0:
            case.path_parameters[name] = names[name]
    # Nothing will come that a request could wait for.
    for part in (case.query, case.body):
        if isinstance(part, dict) and "wait_seconds" in part:
            part["wait_seconds"] = 0
    answer = case.call(base_url=url, auth=login)
    counts["requests"] += 1
    counts["successes"] += answer.status_code < 300
    assert answer.status_code != 500, f"{case.as_curl_command()}\n{answer.text}"
    # A raw message can be any JSON.
    is_described = "warren-handle" not in answer.headers
    case.validate_response(answer, checks=conformance + [checks.response_schema_conformance] * is_described)


operations = [result.ok() for result in schema.get_all_operations()]
# Deletions come last, so that the other requests find their things.
for operation in sorted(operations, key=lambda one: (one.method == "delete", -len(one.path))):
    if operation.method != "get" and operation.path.endswith(left_out):
        continue
    cases = operation.as_strategy()
    if operation.body or operation.query:
        cases |= operation.as_strategy(generation_mode=schemathesis.GenerationMode.NEGATIVE)
    settings = hypothesis.settings(
        max_examples=examples,
        database=None,
        deadline=None,
        phases=[hypothesis.Phase.generate],
        suppress_health_check=list(hypothesis.HealthCheck),
    )
    hypothesis.seed(seed)(settings(hypothesis.given(cases)(send)))()

print(json.dumps({"operations": len(operations), **counts}))
