"""The rules with which tests/released/0.5.0.tar.xz was written: those keys of a new site of that release that affect stored data."""

SHARED = {"strict_logins": "yes", "restrict_backends": "yes", "privileged_networks": "192.0.2.0/24", "strict_accounts": "yes",
          "strict_revocations": "yes", "sandbox": "yes"}
FRONTEND = {**SHARED, "virtdomains": "userid", "defaultdomain": "example.org", "deleteright": "c"}
RULES = {"mupdate": SHARED, "frontend": FRONTEND, "login": {}, "backend": {**FRONTEND, "sieve_senders": "own", "spam_to_junk": "yes"},
         "commands": {"restrict_backends": "yes", "strict_revocations": "yes", "deleteright": "c"}}
