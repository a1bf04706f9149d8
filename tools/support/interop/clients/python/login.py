"""The settings with which each client connects; ../logins.sh describes the environment."""

import os
import ssl
from pathlib import Path

LOGIN = os.environ.get("LOGIN")


def read_token() -> tuple[str, float]:
    """The current token, and the time at which it expires."""
    expiry, token = Path(os.environ["TOKEN_FILE"]).read_text().split()
    return token, float(expiry)


def for_librdkafka() -> dict[str, object]:
    if LOGIN is None:
        return {}
    tls = {"ssl.ca.location": os.environ["CA_FILE"]}
    if LOGIN == "certificate":
        files = {
            "ssl.certificate.location": os.environ["CERT_FILE"],
            "ssl.key.location": os.environ["KEY_FILE"],
        }
        return {**tls, "security.protocol": "SSL", **files}
    sasl = {**tls, "security.protocol": "SASL_SSL", "sasl.mechanism": LOGIN}
    if LOGIN == "OAUTHBEARER":
        return {**sasl, "oauth_cb": lambda _: read_token()}
    return {
        **sasl,
        "sasl.username": os.environ["LOGIN_USER"],
        "sasl.password": os.environ["LOGIN_PASSWORD"],
    }


def for_pure_python(token_provider: object) -> dict[str, object]:
    """kafka-python and aiokafka have the same settings."""
    if LOGIN is None:
        return {}
    context = ssl.create_default_context(cafile=os.environ["CA_FILE"])
    if LOGIN == "certificate":
        context.load_cert_chain(os.environ["CERT_FILE"], os.environ["KEY_FILE"])
        return {"security_protocol": "SSL", "ssl_context": context}
    return {
        "security_protocol": "SASL_SSL",
        "ssl_context": context,
        "sasl_mechanism": LOGIN,
        "sasl_plain_username": os.environ["LOGIN_USER"],
        "sasl_plain_password": os.environ["LOGIN_PASSWORD"],
        "sasl_oauth_token_provider": token_provider,
    }
