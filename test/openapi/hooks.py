"""Steers generated requests to things that exist, and away from what would end the test or reach anything but the mock."""

import json
import os
import zlib

import schemathesis

KNOWN = json.loads(os.environ["KNOWN"])


@schemathesis.hook
def before_call(context: schemathesis.HookContext, case: schemathesis.Case, kwargs: dict[str, object]) -> None:
    parameters = case.path_parameters or {}
    draw = zlib.crc32(ascii((parameters, case.query)).encode())  # so that a case repeats
    existing = {"topic": "orders", "group": "billing", "shard": "broker-a", "position": KNOWN["positions"][draw // 2 % len(KNOWN["positions"])]}
    for name in parameters:
        if draw % 2 and name in existing:
            parameters[name] = existing[name]
        if parameters[name] in KNOWN["own"] or case.method.upper() == "DELETE" and parameters[name] in ("orders", "billing"):
            parameters[name] = "other"
    if case.path.endswith("/events"):
        case.query = {**(case.query if isinstance(case.query, dict) else {}), "for": "1ms"}
    if case.path == "/receivers" and isinstance(case.body, dict) and isinstance(case.body.get("address"), str):
        case.body["address"] = KNOWN["receiver"]
