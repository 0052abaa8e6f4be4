"""Signed S3 and STS requests for test set-up and inspection. Shares no code with the client under test."""

import datetime
import hashlib
import hmac
import http.client
import ssl
import urllib.parse
from dataclasses import dataclass


@dataclass(frozen=True)
class Credentials:
    access_key: str
    secret_key: str
    session_token: str = ""

    def environment(self) -> dict[str, str]:
        return {
            "AWS_ACCESS_KEY_ID": self.access_key,
            "AWS_SECRET_ACCESS_KEY": self.secret_key,
            "AWS_SESSION_TOKEN": self.session_token,
        }


@dataclass(frozen=True)
class Response:
    status: int
    headers: dict[str, str]
    body: bytes


def authorization(request: list[str], headers: dict[str, str], credentials: Credentials, scope: list[str]) -> str:
    """`request` is the method, the encoded path and the canonical query."""
    names = sorted(headers)
    lines = [f"{name}:{headers[name]}" for name in names]
    canonical = "\n".join([*request, *lines, "", ";".join(names), headers["x-amz-content-sha256"]])
    digest = hashlib.sha256(canonical.encode()).hexdigest()
    key = ("AWS4" + credentials.secret_key).encode()
    for part in [*scope, "\n".join(["AWS4-HMAC-SHA256", headers["x-amz-date"], "/".join(scope), digest])]:
        key = hmac.digest(key, part.encode(), "sha256")
    return (
        f"AWS4-HMAC-SHA256 Credential={credentials.access_key}/{'/'.join(scope)}, "
        f"SignedHeaders={';'.join(names)}, Signature={key.hex()}"
    )


def send(
    endpoint: str,
    credentials: Credentials,
    method: str,
    path: str,
    *,
    query: dict[str, str] | None = None,
    headers: dict[str, str] | None = None,
    body: bytes = b"",
    service: str = "s3",
    ca_bundle: str | None = None,
) -> Response:
    """Sends one request, signed for us-east-1. Header names must be lower case."""
    url = urllib.parse.urlsplit(endpoint)
    now = datetime.datetime.now(datetime.timezone.utc).strftime("%Y%m%dT%H%M%SZ")
    signed = {"host": url.netloc, "x-amz-date": now, "x-amz-content-sha256": hashlib.sha256(body).hexdigest()}
    signed.update(headers or {})
    if credentials.session_token:
        signed["x-amz-security-token"] = credentials.session_token
    path = urllib.parse.quote(path)
    query_text = urllib.parse.urlencode(sorted((query or {}).items()), quote_via=urllib.parse.quote)
    scope = [now[:8], "us-east-1", service, "aws4_request"]
    signed["authorization"] = authorization([method, path, query_text], signed, credentials, scope)
    connection = http.client.HTTPConnection(url.netloc, timeout=60)
    if url.scheme == "https":
        context = ssl.create_default_context(cafile=ca_bundle)
        connection = http.client.HTTPSConnection(url.netloc, timeout=60, context=context)
    try:
        connection.request(method, f"{path}?{query_text}" if query_text else path, body, signed)
        response = connection.getresponse()
        return Response(response.status, {k.lower(): v for k, v in response.getheaders()}, response.read())
    finally:
        connection.close()
