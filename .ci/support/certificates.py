"""Keys, certificates and stores, made with openssl and keytool as an operator would make them."""

import shlex
import subprocess
from pathlib import Path

STORE_PASSWORD = "store-secret"
KEY_PASSWORD = "key-secret"
EXTENSIONS = "subjectAltName=IP:127.0.0.1\nextendedKeyUsage=serverAuth,clientAuth\nbasicConstraints=CA:FALSE\n"


def make(folder: Path) -> None:
    """NAME.pem has the key and the certificate of NAME."""

    def run(line: str) -> None:
        done = subprocess.run(shlex.split(line), cwd=folder, capture_output=True, text=True, check=False)
        assert done.returncode == 0, f"{line}\n{done.stdout}{done.stderr}"

    def keytool(store: str, line: str) -> None:
        run(f"keytool -J-XX:TieredStopAtLevel=1 {line} -noprompt -keystore {store} -storepass {STORE_PASSWORD}")

    def join(target: str, *parts: str) -> None:
        (folder / target).write_text("".join((folder / part).read_text() for part in parts))

    def sign(name: str, ca: str) -> None:
        run(f"openssl x509 -req -in {name}.csr -CA {ca}.crt -CAkey {ca}.key -days 365 -extfile extensions -out {name}.crt")

    def issue(name: str, subject: str, ca: str, protection: str = "-nocrypt") -> None:
        run(f"openssl genrsa -out {name}.key 2048")
        run(f"openssl req -new -key {name}.key -subj {subject} -out {name}.csr")
        run(f"openssl pkcs8 -topk8 -in {name}.key {protection} -out {name}.p8")
        sign(name, ca)
        join(f"{name}.pem", f"{name}.p8", f"{name}.crt")

    (folder / "extensions").write_text(EXTENSIONS)
    # Both have one name, because Java and Go withhold a certificate whose issuer the server has not asked for.
    for ca in ("ca", "foreign-ca"):
        run(f"openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=Authority -days 365 -keyout {ca}.key -out {ca}.crt")
    issue("carol", "/O=Example/OU=Clients/CN=Carol", "ca")
    issue("foreign", "/O=Example/OU=Clients/CN=Carol", "foreign-ca")
    issue("operator", "/O=Example/OU=Clients/CN=Admin", "ca")
    # Kafka on Java 17 cannot read PBES2, the default of openssl.
    issue("node", "/O=Example/OU=Nodes/CN=node", "ca", f"-v1 PBE-SHA1-3DES -passout pass:{KEY_PASSWORD}")

    keytool("keystore.p12", "-genkeypair -storetype PKCS12 -alias node -keyalg RSA -dname CN=node,OU=Nodes,O=Example")
    keytool("keystore.p12", "-certreq -alias node -file stored.csr")
    sign("stored", "ca")
    join("chain.crt", "stored.crt", "ca.crt")
    keytool("keystore.p12", "-importcert -alias node -file chain.crt")
    keytool("truststore.p12", "-importcert -storetype PKCS12 -alias ca -file ca.crt")
