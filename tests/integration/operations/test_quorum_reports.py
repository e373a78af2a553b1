"""What `master rm` and `doctor` report when quorum is at risk or lost."""
import pytest
from masters import three_masters
from orca import Cluster, wait_for

pytestmark = pytest.mark.raft


def doctor(master):
    return master.api("GET", "/api/v1/doctor", timeout=20).json()


def quorum_findings(master):
    return [(f["level"], f["text"]) for f in doctor(master)["findings"] if f["check"] == "quorum"]


def test_two_remaining_voters_are_reported():
    with Cluster() as cluster:
        first = three_masters(cluster)[0]
        wait_for(lambda: not quorum_findings(first), 10, message="no warning with three voters")

        assert "quorum now requires both m2 and n1" in cluster.ctl("master", "rm", "m3").stderr
        wait_for(lambda: quorum_findings(first), 10, message="doctor reports two voters")
        (level, text), = quorum_findings(first)
        assert level == "warning" and "requires both" in text

        assert "quorum" not in cluster.ctl("master", "rm", "m2").stderr
        wait_for(lambda: not quorum_findings(first), 10, message="no warning with one master")


def test_doctor_reports_lost_quorum():
    with Cluster() as cluster:
        first, *others = three_masters(cluster)
        for master in others:
            master.kill()

        wait_for(lambda: "lost quorum" in first.api("GET", "/api/v1/status").json()["summary"], 30, message="status reports the loss")
        report = cluster.ctl("doctor", check=False)
        assert report.returncode == 1 and "the masters have lost quorum: changes are rejected" in report.stdout, report.stdout
        assert '"Quorum is lost"' in report.stdout and "systemctl status orca-agent" not in report.stdout, report.stdout

        others[0].start()
        wait_for(lambda: not quorum_findings(first), 30, message="quorum is restored")
