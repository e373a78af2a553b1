"""Projects from the frameworks' own generators deploy with their real dependencies and no Dockerfile."""
import os
import re
import subprocess

import pytest
from docker_images.runtime_images import runtime_images
from orca import wait_for

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]

PYTHON = ("python:3.12", "python:3.12-slim")
NODE = ("node:24-slim", "node:24")
FASTAPI = "from fastapi import FastAPI\napp = FastAPI()\n@app.get('/')\ndef index():\n    return 'FastAPI works'\n"
GO_SERVER = """package main

import (
    "net/http"
    "os"

    "github.com/google/uuid"
)

func main() {
    http.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("Go works " + uuid.NewString())) })
    panic(http.ListenAndServe(":"+os.Getenv("PORT"), nil))
}
"""
EXPRESS = "npx --yes express-generator --no-view . && "

# The images (the first one runs the script), files to start with, the script that creates the project, a path and what it returns.
PROJECTS = {
    "django": (PYTHON, {}, "pip install -q django && django-admin startproject shop . && pip freeze | grep -i ^django== >requirements.txt",
               "/", "The install worked successfully"),
    "fastapi-uv": (PYTHON, {"main.py": FASTAPI}, "pip install -q uv && uv init --bare --name shop && uv add --no-sync fastapi", "/", "FastAPI works"),
    "fastapi-poetry": (PYTHON, {"main.py": FASTAPI}, "pip install -q poetry && poetry init -n --name shop --python ^3.12 && poetry add --lock fastapi",
                       "/", "FastAPI works"),
    "express-npm": (NODE, {}, EXPRESS + "npm install --package-lock-only", "/", "Welcome to Express"),
    "express-yarn": (NODE, {}, EXPRESS + "npx --yes yarn@1 install", "/", "Welcome to Express"),
    "express-berry": (NODE, {}, EXPRESS + "npx --yes --package @yarnpkg/cli-dist@4 yarn install --mode update-lockfile", "/", "Welcome to Express"),
    "next": (NODE, {}, "npx --yes create-next-app . --yes --empty --use-npm --disable-git", "/", "Hello"),  # the full template downloads fonts
    "vite-pnpm": ((*NODE, "nginx:stable-alpine"), {},
                  "npx --yes create-vite . --template react --no-interactive && npx --yes pnpm@10 install --lockfile-only", "/any/route", '<div id="root">'),
    "go": (("golang:1.26", "debian:13-slim"), {"main.go": GO_SERVER}, "go mod init example.com/shop && go mod edit -go=1.26 && go mod tidy", "/", "Go works"),
}


def run_in(image, directory, script):
    command = f"({script}); status=$?; chown -R {os.getuid()} .; exit $status"
    subprocess.run(["docker", "run", "--rm", "--volume", f"{directory}:/shop", "--workdir", "/shop", image, "sh", "-c", command], check=True, timeout=600)


@pytest.mark.parametrize("name", PROJECTS)
def test_a_new_project_serves(cluster, tmp_path, name):
    images, files, script, path, expected = PROJECTS[name]
    shop = tmp_path / "shop"
    shop.mkdir()
    for file, text in files.items():
        (shop / file).write_text(text)

    with runtime_images(*images):
        run_in(images[0], shop, script)
        output = cluster.ctl("launch", str(shop), "--domain", "shop.localhost", "--yes", timeout=900).stdout

    assert set(re.findall(r"^ +FROM (\S+)", output, re.M)) <= set(images) and not (shop / "Dockerfile").exists()
    wait_for(lambda: expected in cluster.get("shop.localhost", path).text, message=f"the page of {name}")
    assert cluster.ctl("exec", "shop/web", "--", "id", "-u").stdout.strip() not in ("", "0")
