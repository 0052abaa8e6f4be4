"""Creates users and ACLs over the wire, on a gateway or on Apache Kafka."""

import contextlib
import functools
import hashlib
import re

from testlib.kafka import wire

RESOURCES = {"Topic": 2, "Group": 3, "Cluster": 4, "TransactionalId": 5}
_OPERATIONS = "All Read Write Create Delete Alter Describe ClusterAction DescribeConfigs AlterConfigs IdempotentWrite"
OPERATIONS = {name: code for code, name in enumerate(_OPERATIONS.split(), 2)}
ANY_ACL = {
    "resource_type_filter": 1,
    "resource_name_filter": None,
    "pattern_type_filter": 1,
    "principal_filter": None,
    "host_filter": None,
    "operation": 1,
    "permission_type": 1,
}
PASSWORD = "correct-horse-battery"


def acl(user, text, host="*"):
    """`text` is "[Deny] OPERATION TYPE[:NAME]". A name that ends in "..." is a prefix."""
    deny, operation, kind, name = re.fullmatch(r"(Deny )?(\w+) (\w+):?(.*)", text, re.DOTALL).groups()
    return {
        "resource_type": RESOURCES[kind],
        "resource_name": name.removesuffix("...") or "kafka-cluster",
        "resource_pattern_type": 4 if name.endswith("...") else 3,
        "principal": f"User:{user}",
        "host": host,
        "operation": OPERATIONS[operation],
        "permission_type": 2 if deny else 3,
    }


@functools.cache
def _salted(password, mechanism):
    return hashlib.pbkdf2_hmac({1: "sha256", 2: "sha512"}[mechanism], password.encode(), b"test-salt", 4096)


def credential(user, password=PASSWORD, mechanism=1):
    salted = _salted(password, mechanism)
    return {"name": user, "mechanism": mechanism, "iterations": 4096, "salt": b"test-salt", "salted_password": salted}


def error_codes(value):
    """Returns all nonzero error codes in a response."""
    if isinstance(value, dict):
        own = {item for key, item in value.items() if key in ("error_code", "partition_error_code") and item}
        return own | error_codes(list(value.values()))
    return set().union(*map(error_codes, value)) if isinstance(value, list) else set()


def must(connection, api, version, /, **fields):
    response = connection.call(api, version, **fields)
    assert not error_codes(response), response
    return response


def count_acls(connection, **conditions):
    resources = must(connection, "DescribeAcls", 3, **{**ANY_ACL, **conditions}).resources
    return sum(len(resource.acls) for resource in resources)


def login(server, user, password=PASSWORD, mechanism="SCRAM-SHA-256"):
    return wire.Connection(server.addresses["SASL_PLAINTEXT"], sasl=(mechanism, user, password))


def mechanisms_accepting(server, user, password):
    accepting = []
    for mechanism in ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"):
        link = wire.Connection(server.addresses["SASL_PLAINTEXT"])
        with link, contextlib.suppress(wire.AuthenticationError):
            link.authenticate(mechanism, user, password)
            accepting.append(mechanism)
    return accepting


def advertised_versions(connection):
    """Maps each API that the server advertises to its versions."""
    keys = connection.call("ApiVersions", 0).api_keys
    names = wire.api_names()
    return {names[key.api_key]: range(3 if key.api_key == 0 else key.min_version, key.max_version + 1) for key in keys}
