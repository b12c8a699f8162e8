"""The filter lets a probe have a signature without a login. A similar address that Postfix accepts must not get one."""
import pytest


@pytest.fixture(scope="module", autouse=True)
def catch_all(site):
    site.sh("roost domain create probes.example; roost alias add @probes.example fred")


@pytest.mark.parametrize("local_part, code", [("roost-probe=1", "451"), (f"roost-probe={'0' * 32}+a", "451"), (f"roost-probe={'0' * 32}", "550")])
def test_a_catch_all_does_not_make_a_probe(site, local_part, code):
    replies = site.sh(f"""exec 3<>/dev/tcp/127.0.0.1/2525; read -r reply <&3
        for line in 'HELO localhost' 'MAIL FROM:<>' 'RCPT TO:<{local_part}@probes.example>' DATA 'From: fred@example.org\\r\\n\\r\\nHello.\\r\\n.'; do
            printf "$line\\r\\n" >&3; read -r reply <&3; case $reply in [45]*) break; esac
        done; echo $reply""")
    assert replies.startswith(code)
