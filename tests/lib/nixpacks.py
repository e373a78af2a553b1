"""The real nixpacks, which cargo builds once into build/."""
import pathlib
import subprocess

ROOT = pathlib.Path(__file__).resolve().parents[2]
VERSION = (ROOT / "deploy/nixpacks/version").read_text().strip()


def nixpacks_program() -> pathlib.Path:
    root = ROOT / "build/nixpacks" / VERSION
    if not (root / "bin/nixpacks").exists():
        subprocess.run(["cargo", "install", "--quiet", "nixpacks", "--version", VERSION, "--locked", "--debug", "--config", "profile.dev.debug=0", "--root", root],
                       check=True, timeout=1500)
    return root / "bin/nixpacks"
