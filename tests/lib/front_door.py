"""The service address of an internet.Site, and its certificates from certbot. The CA is Pebble on the test's own network."""
import json
import subprocess

from certificates import presented
from internet import OUTSIDE, PUBLIC_NAME, run
from roost import wait_for

ADDRESS, ADDRESS6 = "192.0.2.40", "2001:db8::40"
SITE_NAMES = PUBLIC_NAME, "mta-sts.example.org"
CA = "https://ca.example.net:14000/dir"
CERTBOT = f"""certbot certonly -n --server {CA} --webroot -w /var/lib/roost-acme --deploy-hook /usr/share/roost/deploy-certificate \
    --agree-tos --no-eff-email -m postmaster@example.org --reuse-key -d {','.join(SITE_NAMES)}"""


def start_ca(site):
    site.dns.set("ca.example.net", "A", OUTSIDE)
    site.ca.issue(folder := site.folder / "pebble", "ca.example.net")
    (folder / "config").write_text(json.dumps({"pebble": {"listenAddress": f"{OUTSIDE}:14000", "httpPort": 80, "tlsPort": 443,
                                                          "certificate": f"{folder}/fullchain.pem", "privateKey": f"{folder}/privkey.pem"}}))
    with open(folder / "log", "w") as log:
        ca = subprocess.Popen(["ip", "netns", "exec", site.hosts.netns, "env", "PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0", "PEBBLE_AUTHZREUSE=0",
                               site.hosts.image / "usr/bin/pebble", "-config", folder / "config", "-dnsserver", f"{OUTSIDE}:53"], stdout=log, stderr=log)
    site.undo.callback(ca.wait)
    site.undo.callback(ca.kill)


def holders(site):
    return [host for host in site.hosts if host.init and f" {ADDRESS}/" in run("ip", "-n", host.netns, "-o", "address")]


def the_holder(site, other_than=None):
    return wait_for(lambda: len(found := holders(site)) == 1 and found[0] is not other_than and found[0], "one holder", 60)


def last_state(host):
    return host.sh("journalctl -u roost-address -o cat -g '^this host' -n 1")


def await_sound_hosts(site):
    for host in site.hosts:
        if host.init:
            wait_for(lambda: last_state(host).endswith("the service address"), f"no fault on {host.name}", 120)
    return the_holder(site)


def own_certificate(site, host):
    """Waits until the host presents one from its own certbot, for its own name too."""
    live = f"/etc/letsencrypt/live/{PUBLIC_NAME}/cert.pem"
    host.until(f"openssl x509 -in {live} -noout -checkhost {host.name}.example.org | grep -v NOT", 120)
    cert = subprocess.check_output(["openssl", "x509", "-outform", "DER"], input=host.sh(f"cat {live}").encode())
    with site.network():
        wait_for(lambda: all(presented(port, PUBLIC_NAME, host.address) == cert for port in (993, 465)), f"the certificate at {host.name}")
    return cert
