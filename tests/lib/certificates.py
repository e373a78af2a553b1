"""A certificate authority for tests: `ca = Authority(folder)`, then ca.issue("shop.test") and ca.pem."""
import pathlib
import subprocess

# Options of `openssl req -x509`. With VERIFY_X509_STRICT, the default since Python 3.13, a CA must declare its key usage.
CA_EXTENSIONS = ("-addext", "keyUsage=critical,keyCertSign,cRLSign")


class Authority:
    def __init__(self, folder):
        self.folder = pathlib.Path(folder)
        self.folder.mkdir(exist_ok=True)
        self.path = self.folder / "ca.pem"
        self._openssl("req", "-x509", *CA_EXTENSIONS, *self._new_key("ca"), "-out", self.path, "-subj", "/CN=test authority", "-days", "2")
        self.pem = self.path.read_text()

    @staticmethod
    def _openssl(*args):
        subprocess.run(["openssl", *args], check=True, capture_output=True)

    def _new_key(self, name):
        return "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", self.folder / f"{name}.key"

    def issue(self, *names):
        """The certificate for these names and its key, as PEM texts; also in the folder, as FIRST-NAME.pem and .key."""
        base = self.folder / names[0].replace("*", "_")
        request, extensions, certificate = (base.with_name(base.name + end) for end in (".csr", ".ext", ".pem"))
        self._openssl("req", *self._new_key(base.name), "-out", request, "-subj", "/CN=test")
        extensions.write_text("subjectAltName=" + ",".join(("IP:" if name[0].isdigit() else "DNS:") + name for name in names))
        self._openssl("x509", "-req", "-in", request, "-CA", self.path, "-CAkey", self.folder / "ca.key", "-CAcreateserial", "-out", certificate, "-days", "1", "-extfile", extensions)
        return certificate.read_text(), base.with_name(base.name + ".key").read_text()
