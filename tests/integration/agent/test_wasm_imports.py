"""A component says itself which types its imports have. Wrong ones end its call, and not the process."""
import subprocess

import pytest
from orca import BIN
from test_wasm import library  # noqa: F401

pytestmark = pytest.mark.xdist_group("wasm")
COMPONENT = """(component
  (import "{interface}@0.2.0" (instance $host (export "{name}" (func {declared}))))
  (core func $f (canon lower (func $host "{name}")))
  (core module $main
    (import "host" "f" (func $f {core}))
    (func (export "run") (result i32) (call $f {args}) (i32.const 0)))
  (core instance $main (instantiate $main (with "host" (instance (export "f" (func $f))))))
  (func $run (result (result)) (canon lift (core func $main "run")))
  (instance $cli (export "run" (func $run)))
  (export "wasi:cli/run@0.2.0" (instance $cli)))"""


@pytest.mark.parametrize("interface, name, declared, core, args, said", [
    ("wasi:io/poll", "poll", '(param "in" u64)', "(param i64)", "(i64.const 1)", "with types that do not match"),
    ("wasi:io/poll", "poll", "", "", "", "with types that do not match"),
    ("wasi:cli/environment", "get-arguments", "", "", "", ""),
], ids=["a number for a list", "no argument", "no result"])
def test_an_import_with_wrong_types(tmp_path, interface, name, declared, core, args, said):
    (tmp_path / "c.wat").write_text(COMPONENT.format(interface=interface, name=name, declared=declared, core=core, args=args))
    (tmp_path / "c.wasm").write_bytes(subprocess.run([BIN / "orca-wasm", "binary", tmp_path / "c.wat"], check=True, capture_output=True, timeout=20).stdout)
    done = subprocess.run([BIN / "orcactl", "wasm", "run", tmp_path / "c.wasm", "/"], stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=20, check=False)
    assert done.returncode == (1 if said else 0) and said in done.stderr, done
