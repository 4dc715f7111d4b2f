"""What an identity provider would supply: a key set, and signed tokens."""

import base64
import json
import subprocess
import time
from pathlib import Path

ISSUER = "https://issuer.example"
AUDIENCE = "kafka"
KEY_ID = "first"


def encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def key_set(key: Path) -> str:
    """The JWKS of an RSA key with the usual exponent, 65537."""
    modulus = subprocess.check_output(["openssl", "rsa", "-in", key, "-noout", "-modulus"], text=True).split("=")[1]
    public = {"kty": "RSA", "use": "sig", "alg": "RS256", "kid": KEY_ID, "n": encode(bytes.fromhex(modulus)), "e": "AQAB"}
    return json.dumps({"keys": [public]})


def sign(key: Path, user: str, age_hours: int = 0, issuer: str = ISSUER, audience: str = AUDIENCE) -> str:
    """A token that expires an hour after it was issued."""
    issued = int(time.time()) - 3600 * age_hours
    header = {"alg": "RS256", "typ": "JWT", "kid": KEY_ID}
    claims = {"sub": user, "iss": issuer, "aud": audience, "iat": issued, "exp": issued + 3600}
    text = ".".join(encode(json.dumps(part).encode()) for part in (header, claims))
    signature = subprocess.check_output(["openssl", "dgst", "-sha256", "-sign", key], input=text.encode())
    return f"{text}.{encode(signature)}"
