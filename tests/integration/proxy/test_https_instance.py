"""An nginx that speaks only HTTPS, as a service: probes and requests reach it."""
import io
import re
import subprocess
import tarfile

import pytest
from certificates import Authority
from orca import Cluster, docker, wait_for

IMAGE = "orca-https-instance/nginx:1"
CONFIG = b"""daemon off; master_process off; user root; pid /pid; events {}
http { access_log off; client_body_temp_path /t; proxy_temp_path /t; fastcgi_temp_path /t; uwsgi_temp_path /t; scgi_temp_path /t;
  server { listen 443 ssl; ssl_certificate /site.pem; ssl_certificate_key /site.key;
    location / { return 200 "$scheme $ssl_server_name"; }
    location /down { return 503; } } }
"""


@pytest.fixture
def nginx_image(tmp_path):
    """The machine's own nginx, with its libraries."""
    certificate, key = Authority(tmp_path).issue("instance.test")
    libraries = re.findall(r"/\S+", subprocess.run(["ldd", "/usr/sbin/nginx"], capture_output=True, text=True, check=True).stdout)
    files = {"nginx.conf": CONFIG, "site.pem": certificate.encode(), "site.key": key.encode(), "etc/passwd": b"root:x:0:0::/:\n", "etc/group": b"root:x:0:\n"}
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w", dereference=True) as tar:
        for path in ("/usr/sbin/nginx", *libraries):
            tar.add(path)
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            tar.addfile(entry, io.BytesIO(content))
    subprocess.run(["docker", "import", "--change", 'CMD ["/usr/sbin/nginx","-e","stderr","-c","/nginx.conf"]', "-", IMAGE], input=data.getvalue(), check=True, capture_output=True)
    yield
    docker("rmi", IMAGE, check=False)


def service(name, path, protocol):
    return f"""[[service]]
name = "{name}"
image = "{IMAGE}"
port = 443
domain = "{name}.test"
stop_grace = "0s"
readiness = {{ path = "{path}", interval_secs = 1, failure_threshold = 1 }}
[service.deploy]
min_ready = "0s"
[service.proxy]
protocol = "{protocol}"
"""


@pytest.mark.long
def test_probes_and_requests_use_https(nginx_image):
    with Cluster() as c:
        c.deploy("shop", service("web", "/", "http") + service("down", "/down", "https"), "--no-wait")
        wait_for(lambda: "http 400 from /" in c.ctl("explain", "web").stdout, every=0.3, message="a plain probe is refused")
        wait_for(lambda: "https 503 from /down" in c.ctl("explain", "down").stdout, every=0.3, message="the status counts")
        before = {x["Id"] for x in c.running("shop/web")}
        c.deploy("shop", service("web", "/", "https") + service("down", "/down", "https"), "--no-wait")
        wait_for(lambda: c.get("web.test").text == "https web.test", message="it is ready, and served")
        assert {x["Id"] for x in c.running("shop/web")} == before
