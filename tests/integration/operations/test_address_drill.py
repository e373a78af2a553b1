"""`drill address` against a mock API. tests/cluster/test_several_machines.py moves a real floating IP."""
import pytest
from servers.mock_api import run_against


@pytest.mark.parametrize("state, code, said", [("failed", 1, "no other node was seen"), ("succeeded", 0, "moved from n1 to n2")])
def test_the_operation_decides_if_no_move_was_seen(tmp_path, state, code, said):
    replies = {
        "cluster/addresses": (200, {"addresses": [{"ip": "127.0.0.1", "node": "n1"}]}),
        "cluster/addresses/127.0.0.1/drill": (200, {"node": "n1", "seconds": 0, "operation": "drill-address-1"}),
        "operations/drill-address-1": (200, {"id": "drill-address-1", "state": state, "ended": "2026-01-01T00:00:00Z", "error": said, "drill": {"to": "n2"}}),
    }
    done = run_against(replies, tmp_path, "drill", "address", "--port", "PORT")
    assert done.returncode == code and said in done.stdout + done.stderr, done
