"""Components that the real tool chains make. pip and npm install those once into build/."""
import os
import pathlib
import shutil
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
PYTHON_VERSION = "0.26.0"
JS_VERSION = "0.23.0"
JCO_VERSION = "1.43.0"
WIT_VERSION = "0.2.12"  # that jco ships
WASI_VERSION = "0.2.10"  # that the engine of componentize-js exports; the interfaces are the same


def js_packages() -> pathlib.Path:
    root = ROOT / "build/componentize-js" / f"{JS_VERSION}-{JCO_VERSION}"
    if not (root / "node_modules/.bin/jco").exists():
        subprocess.run(["npm", "install", "--silent", "--no-audit", "--no-fund", "--prefix", root, f"@bytecodealliance/componentize-js@{JS_VERSION}",
                        f"@bytecodealliance/jco@{JCO_VERSION}"], check=True, timeout=900)
    return root / "node_modules"


def write_world(folder: pathlib.Path) -> None:
    """The world `relay`, with WASI's interfaces as jco ships them."""
    shutil.copytree(js_packages() / "@bytecodealliance/jco/lib/wit/builtin" / WIT_VERSION, folder / "wit/deps")
    for file in folder.glob("wit/deps/*/*.wit"):
        file.write_text(file.read_text().replace(WIT_VERSION, WASI_VERSION))
    (folder / "wit/world.wit").write_text(f"package orca:test;\nworld relay {{ include wasi:http/proxy@{WASI_VERSION}; }}\n")


def python_component(folder: pathlib.Path) -> bytes:
    root = ROOT / "build/componentize-py" / PYTHON_VERSION
    if not (root / "bin/componentize-py").exists():
        subprocess.run([sys.executable, "-m", "pip", "install", "-q", "--no-deps", "--target", root, f"componentize-py=={PYTHON_VERSION}"], check=True, timeout=600)
    write_world(folder)
    shutil.copy(ROOT / "tests/lib/wasm/relay.py", folder)
    subprocess.run([root / "bin/componentize-py", "-d", "wit", "-w", "relay", "componentize", "relay", "-o", "relay.wasm"], cwd=folder,
                   env={**os.environ, "PYTHONPATH": str(root)}, check=True, timeout=900)
    return (folder / "relay.wasm").read_bytes()


def js_component(folder: pathlib.Path) -> bytes:
    write_world(folder)
    shutil.copy(ROOT / "tests/lib/wasm/relay.js", folder)
    subprocess.run([js_packages() / ".bin/jco", "componentize", "relay.js", "--wit", "wit", "--world-name", "relay", "-o", "relay.wasm"], cwd=folder,
                   check=True, timeout=900)
    return (folder / "relay.wasm").read_bytes()
