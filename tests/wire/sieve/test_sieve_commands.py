"""`roost sieve put`, `activate`, `deactivate` and `delete`."""
import json

from local import LocalMurder

SCRIPT = 'require "fileinto";\nif header :contains "subject" "ü" { fileinto "Work"; }\n'


def test_an_administrator_changes_scripts():
    with LocalMurder(users=("fred",), restart=False) as m:
        def sieve(*words, **more):
            return m.roost("sieve", *words, "--murder", m.dir, **more)

        def listed():
            return {s["name"]: s["active"] for s in json.loads(sieve("list", "fred", "--json").stdout)["scripts"]}

        assert sieve("put", "Fred", 'my "work"', "-", "--activate", text=SCRIPT).stdout == 'my "work": activated\n'
        sieve("put", "fred", "other", "-", text="keep;")
        assert listed() == {'my "work"': True, "other": False}
        assert sieve("list", "fred", 'my "work"').stdout == SCRIPT
        for words, text, reason in [(("put", "fred", "other", "-"), "nonsense;", "line 1"), (("delete", "fred", 'my "work"'), "", "active script"),
                                    (("activate", "fred", "missing"), "", "no such script"), (("deactivate", "nobody"), "", "no mailbox")]:
            done = sieve(*words, text=text, check=False)
            assert done.returncode == 1 and reason in done.stderr, done
        sieve("activate", "fred", "other")
        sieve("delete", "fred", 'my "work"')
        sieve("deactivate", "fred")
        assert listed() == {"other": False}
