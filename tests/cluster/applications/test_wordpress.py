"""Debian's WordPress under Apache, with MariaDB: installed through its web installer, used, and restarted."""
import html
import json
import os
import pathlib
import re

import pytest
from docker_images.debian_image import debian_image
from orca import ROOT, wait_for
from systemd_node import SystemdNode

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]  # the first run makes the image

DEBS = pathlib.Path(os.environ.get("ORCA_DEBS", ROOT / "build/deb"))
PACKAGES = ("apache2", "libapache2-mod-php", "wordpress", "wordpress-theme-twentytwentythree", "mariadb-server")
PASSWORD = "a-long-Password-of-the-admin-7"

FILES = {
    "wp.php": """<?php
define('DB_NAME', 'wordpress');
define('DB_USER', 'wordpress');
define('DB_PASSWORD', '${secrets.DB_PASSWORD}');
define('DB_HOST', 'db');
define('AUTH_KEY', file_get_contents('/run/secrets/AUTH_KEY') ?: exit('the key is not readable'));
define('WP_CONTENT_DIR', '/var/lib/wordpress/wp-content');
define('WP_HTTP_BLOCK_EXTERNAL', true);
""",
    "site.conf": """DocumentRoot /usr/share/wordpress
Alias /wp-content /var/lib/wordpress/wp-content
<Directory /var/lib/wordpress/wp-content>
  Require all granted
</Directory>
""",
    "init.sql": """CREATE DATABASE IF NOT EXISTS wordpress;
CREATE OR REPLACE USER wordpress IDENTIFIED BY '${secrets.DB_PASSWORD}';
GRANT ALL ON wordpress.* TO wordpress;
""",
    "service.toml": """[[service]]
name = "db"
image = "@IMAGE@"
command = ["sh", "-c", "install -d -o mysql /run/mysqld && exec mariadbd --bind-address=0.0.0.0 --init-file=/etc/init.sql --user=mysql"]
port = 3306
volumes = ["db:/var/lib/mysql"]
mounts = [{ source = "./services/blog/init.sql", target = "/etc/init.sql", template = true }]
deploy = { min_ready = "0s" }

[[service]]
name = "web"
image = "@IMAGE@"
command = ["sh", "-c", ". /etc/apache2/envvars && mkdir -p $APACHE_RUN_DIR && exec apache2 -DFOREGROUND"]
port = 80
domain = "blog.test"
depends_on = ["db"]
volumes = ["content:/var/lib/wordpress/wp-content"]
secret_files = ["AUTH_KEY"]
secret_files_user = "www-data"
mounts = [{ source = "./services/blog/wp.php", target = "/etc/wordpress/config-default.php", template = true },
          { source = "./services/blog/site.conf", target = "/etc/apache2/sites-available/000-default.conf" }]
deploy = { min_ready = "0s" }
""",
}


def test_wordpress_is_installed_used_and_restarted():
    image = debian_image(*PACKAGES)
    with SystemdNode() as node:
        def ctl(command):
            return node.sh(f"orcactl -C /root/infra {command} 2>&1", timeout=400)

        def browse(path, options=""):
            return node.sh(f"curl -sS --fail-with-body -L -b /root/cookies -c /root/cookies --resolve blog.test:80:{node.address} {options} 'http://blog.test{path}'")

        def containers():
            return [[i["container_id"] for i in json.loads(ctl(f"inspect {name} -o json"))["instances"] if i["ready"]] for name in ("db", "web")]

        node.load(image)
        node.install(DEBS)
        node.sh(f"orcactl init --name n1 --address {node.address} && systemctl start orca-master.target")
        wait_for(lambda: "ready" in node.sh("orcactl nodes", check=False), 60, every=0.2, message="the master is ready")
        node.write("/root/infra/cluster.toml", '[cluster]\nname = "test"\n')
        for name, text in FILES.items():
            node.write(f"/root/infra/services/blog/{name}", text.replace("@IMAGE@", image))
        for name in ("DB_PASSWORD", "AUTH_KEY"):
            node.sh(f"echo {os.urandom(16).hex()} | orcactl secrets set {name} -p blog")
        ctl("deploy")

        assert 'name="weblog_title"' in browse("/wp-admin/install.php?step=1")
        assert "Success!" in browse("/wp-admin/install.php?step=2", f"-d 'weblog_title=Field+notes&user_name=admin&admin_password={PASSWORD}"
                                    f"&admin_password2={PASSWORD}&admin_email=admin%40blog.test'")
        browse("/wp-login.php")  # sets the cookie that the login wants
        assert "Dashboard" in browse("/wp-login.php", f"-d 'log=admin&pwd={PASSWORD}&testcookie=1'")
        nonce = re.search(r'name="_wpnonce" value="(\w+)"', browse("/wp-admin/media-new.php"))[1]
        words = f"uploaded {os.urandom(8).hex()}"
        node.write("/root/notes.txt", words)
        browse("/wp-admin/media-new.php", f"-F _wpnonce={nonce} -F html-upload=Upload -F async-upload=@/root/notes.txt")
        (media,) = json.loads(browse("/?rest_route=/wp/v2/media"))
        path = media["source_url"].removeprefix("http://blog.test")
        assert browse(path) == words

        before = containers()
        ctl("restart blog/db")
        ctl("restart blog/web")
        wait_for(lambda: all(now and now != old for now, old in zip(containers(), before)), 180, every=1, message="both are replaced")
        assert browse(path) == words
        assert "Field notes" in html.unescape(browse("/"))
        assert "notes.txt" in browse("/wp-admin/upload.php?mode=list"), "the login has lasted"
