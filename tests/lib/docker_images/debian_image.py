"""Images of Debian's own packages, for tests with real applications."""
import hashlib
import pathlib
import re
import subprocess


def _mirror() -> list[str]:
    lists = [pathlib.Path("/etc/apt/sources.list"), *pathlib.Path("/etc/apt/sources.list.d").glob("*")]
    text = "\n".join(path.read_text() for path in lists if path.is_file())
    return re.findall(r"^(?:deb |URIs:).*?(https?://\S+/debian)/?(?: |$)", text, re.M)[:1]


def debian_image(*packages: str) -> str:
    """Debian 12 with these packages. It takes minutes to make, and is kept for later runs. Needs root and mmdebstrap."""
    image = "orca-test/debian:" + hashlib.sha256(" ".join(packages).encode()).hexdigest()[:16]
    if subprocess.run(["docker", "image", "inspect", image], capture_output=True, check=False).returncode == 0:
        return image
    left_out = [f"--dpkgopt=path-exclude=/usr/share/{folder}/*" for folder in ("locale", "man", "doc")]
    archive = subprocess.run(["mmdebstrap", "--quiet", "--variant=essential", f"--include={','.join(packages)}", "--dpkgopt=force-unsafe-io", *left_out,
                              "bookworm", "-", *_mirror()], stdout=subprocess.PIPE, check=True).stdout
    subprocess.run(["docker", "import", "-", image], input=archive, stdout=subprocess.DEVNULL, check=True)
    return image
