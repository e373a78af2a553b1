"""Records the responses of the API server that a test installs on a machine, and validates them when the machine is removed."""
import json
import subprocess

from api_responses.recording import Recording, library
from api_responses.validation import Json
from orca import ROOT

DIRECTORY = "/srv/api-responses"
DROP_IN = f"""[Service]
ReadWritePaths={DIRECTORY}
Environment=LD_PRELOAD={DIRECTORY}.so ORCA_TEST_RESPONSES={DIRECTORY}
"""
INSTALL = (f"cat >{DIRECTORY}.so && mkdir -m 1777 {DIRECTORY} && mkdir -p /etc/systemd/system/orca-apiserver.service.d && "
           'printf %s "$1" >/etc/systemd/system/orca-apiserver.service.d/record.conf')


def start_recording(container: str) -> None:
    subprocess.run(["docker", "exec", "-i", container, "sh", "-c", INSTALL, "sh", DROP_IN], input=library().read_bytes(), check=True, timeout=120)


def read_document() -> Json:
    document: Json = json.loads(subprocess.run([ROOT / "build/tests/openapi"], capture_output=True, check=True, timeout=60).stdout)
    return document


def collect_recording(container: str) -> Recording:
    """Also works on a machine that is switched off."""
    Recording.load_document(read_document)

    recording = Recording()
    subprocess.run(["docker", "cp", f"{container}:{DIRECTORY}/.", recording.directory], check=True, timeout=120)
    return recording
