"""The keys that `roost setup` of 0.5.0 gave a new site. Tests of that release use them instead of the keys of today's setup."""

SHARED = {"strict_logins": "yes", "restrict_backends": "yes", "privileged_networks": "192.0.2.0/24", "strict_accounts": "yes",
          "strict_revocations": "yes", "sandbox": "yes"}
FRONTEND = {**SHARED, "virtdomains": "userid", "defaultdomain": "example.org", "deleteright": "c"}
RULES = {"mupdate": SHARED, "frontend": FRONTEND, "login": {}, "backend": {**FRONTEND, "sieve_senders": "own", "spam_to_junk": "yes"},
         "commands": {"restrict_backends": "yes", "strict_revocations": "yes", "deleteright": "c"}}
