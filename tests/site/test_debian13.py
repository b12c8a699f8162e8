"""Debian 13, in folders from debootstrap: the Containerfile's steps, the package that they build, some of the other tests, and the upgrade
of a host from Debian 12."""
import contextlib
import os
import re
import shlex
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

import containerfile
import debian_hosts
import internet
import scratch
from container import children
from debian_hosts import CACHE, run
from front_door import CERTBOT, start_ca
from packaged import (PASSWORD, UNITS, WITHOUT_DOMAIN, assert_has_once, blocks, copy_package, deliver, follow, fresh_site, listed_packages, load, main_pid,
                      master_and_replica, package, steps)
from quickstart import follow_quickstart
from roost import ROOT, wait_for
from webmail import logged_in

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can run debootstrap")
RELEASE = "trixie"
# Between them, they use each library.
SELECTION = """test_api_core test_autoconfig test_config_advice test_container test_environment test_events test_http_server test_imap_append
    test_imap_search test_imap_session test_lmtp test_login_tls test_login_tokens test_managesieve test_mupdate test_operator test_pop3_resume
    test_public_certificates test_sieve_delivery test_tls test_user_names""".split()


@pytest.fixture(scope="module")
def builder():
    """The first stage. Its folder is kept, so that the compiler is downloaded only once."""
    image = containerfile.Image(CACHE / RELEASE)
    if not image.root.exists():
        run("cp", "-a", debian_hosts.minimal_system(RELEASE), image.root)
    image.output = image.build(containerfile.stages()[0])
    [image.package] = image.root.glob("src/build/deb/roost_*.deb")
    return image


def test_the_compiler_has_no_warning(builder):
    assert "clang-22 (clang 22." in builder.output
    assert "-Wconversion" in builder.output
    assert re.findall(r"^.*\.[ch]:\d+:\d+: warning: .*|^.*(?:WARNING|DEPRECATION): .*", builder.output, re.M) == []


def test_all_packages_of_the_list_exist(builder):
    builder.sh(f"apt-get update; apt-get install --simulate --no-install-recommends {shlex.join(listed_packages())}")


def test_lintian_has_no_warning(builder):
    builder.sh("apt-get install -y --no-install-recommends lintian; lintian --fail-on error,warning /src/build/deb/roost_*.deb")


def test_a_selection_of_the_tests_passes(builder):
    files = [str(next(Path(ROOT).glob(f"tests/*/**/{name}.py")).relative_to(ROOT)) for name in SELECTION]
    print(builder.sh(f"""/src/packaging/install-deps test; apt-get install -y --no-install-recommends git
        dpkg-deb --extract /src/build/deb/roost_*.deb /src/build/package; cd /src
        ROOST=/src/build/package/usr/bin/roost python3 -m pytest -q -rs --tb=short {' '.join(files)}""").splitlines()[-1])


def test_the_image_runs_a_demo_as_its_own_user(builder):
    image = containerfile.Image(Path(scratch.directory("roost-image."), "root"))
    run("cp", "-a", debian_hosts.minimal_system(RELEASE), image.root)
    image.build(containerfile.stages()[1], builder)
    assert image.sh("test ! -e /usr/lib/systemd/systemd; id -u roost").strip() == image.user.split(":")[0]
    command = image.within(*image.commands["ENTRYPOINT"], *image.commands["CMD"])
    with open(image.root.parent / "output", "w") as output:
        demo = scratch.popen(["unshare", "--net", "sh", "-ec", 'ip link set lo up; exec "$@"', "sh", *command], env=image.variables,
                             stdin=subprocess.DEVNULL, stdout=output, stderr=output)
    wait_for(lambda: "Ctrl-C" in Path(output.name).read_text() or demo.poll() is not None, "the cluster", 90)
    assert demo.poll() is None, Path(output.name).read_text()
    [init] = children(demo.pid)
    enter = ["nsenter", f"--target={init}", "--net", "--pid", "--mount", "--root", "--wd", "--setuid=905", "--setgid=905"]
    wait_for(lambda: subprocess.run([*enter, "roost", "status", "--check"], env=image.variables).returncode == 0, "a healthy cluster", 90)
    os.kill(init, signal.SIGTERM)
    assert demo.wait(90) == 0
    shutil.rmtree(image.root)


def test_the_manual_works_on_hosts_with_systemd(builder, tmp_path):
    with fresh_site(tmp_path, RELEASE, builder.package) as site:
        assert "It works." in follow(site, steps(WITHOUT_DOMAIN))
        for host in site:
            assert host.sh(f"systemd-analyze verify --man=no {UNITS[host.name]}.service") == ""
            assert host.sh(f"systemctl show --value -p NRestarts {UNITS[host.name]}") == "0"
        master, _ = master_and_replica(site)
        with load(site):
            site["front1"].sh("/usr/share/roost/restart")
            master.sh(f"kill -KILL {main_pid(master)}")
        assert_has_once(site, [deliver(site)])


def test_the_quick_start_leads_to_a_public_site(builder, tmp_path):
    with contextlib.closing(internet.Site(tmp_path, RELEASE, builder.package)) as site:
        follow_quickstart(site)


@pytest.mark.skipif(internet.own_release() != "bookworm", reason="the package must be for Debian 12")
def test_a_site_serves_right_after_the_upgrade_from_debian_12(tmp_path):
    with contextlib.closing(internet.Site(tmp_path, "bookworm")) as site:
        start_ca(site)
        site.add_first_host()
        copy_package(site.host, package())
        site.sh(f"""dpkg -i roost_*.deb; roost setup --domain example.org --user fred --webmail; echo '{PASSWORD}' | roost user passwd fred
            echo '; my change' >>/etc/php/8.2/fpm/pool.d/roost-webmail.conf""")
        site.confirm_key()
        site.publish_domain("example.org")
        site.sh(CERTBOT)

        site.host.upgrade(RELEASE)
        assert site.stored("fred", site.deliver("fred@example.org"))[0] == "INBOX"
        logged_in(site, "fred")
        assert site.sh("grep -l 'my change' /etc/php/*/fpm/pool.d/*") == "/etc/php/8.4/fpm/pool.d/roost-webmail.conf"

        site.sh("sync")
        site.host.cut_power()
        site.host.boot()
        site.sh("rm -r /etc/letsencrypt/{accounts,archive,live,renewal}")  # as after a restore, now with Debian 13's certbot
        site.sh(blocks("upgrade.md", "Upgrade Debian")[1])
        key = f"openssl x509 -noout -pubkey -serial -in /etc/roost/public/{internet.PUBLIC_NAME}/fullchain.pem"
        before = site.sh(key)
        site.sh("systemctl start roost-certificates; certbot renew -q --force-renewal --no-random-sleep-on-renew --preferred-profile tlsserver")
        assert site.sh(key) != before and site.sh(key).split("serial")[0] == before.split("serial")[0]
        assert "preferred_profile = tlsserver" in site.sh("cat /etc/roost/setup/private/*.acme")
        assert site.provider.received("pat@example.net", site.submit("fred", "pat@example.net")).signers == ["example.org"]
        site.host.until("roost status --check")
