/* problems_frontends.inc - the problems of frontends, logins and accounts. See problem_kind.h. */

PROBLEM(frontend_down, AS_CRITICAL | AS_WARNING, NO_EFFECT,
	"Frontend {} is down", "Frontend {} is back",
	"A frontend is down. This is a warning while another is up. Remove a retired one with `roost frontend forget "
	"NAME`.",
	.if_critical = USERS_UNSERVED | MAIL_DELAYED, .symptom_of = OUTAGE_DAEMON)

PROBLEM(no_frontend, AS_CRITICAL, USERS_UNSERVED | MAIL_DELAYED,
	"No frontend is running", "A frontend is running again",
	"The mupdate server has `proxyservers`, but knows no frontend. It is not reported with etcd, a Cyrus "
	"frontend, or direct logins at a backend.")

PROBLEM(frontend_not_ready, AS_WARNING, USERS_PERHAPS,
	"Frontend {} is not ready", "Frontend {} is ready",
	"A frontend is [not ready](status.md#readyz).",
	.recovery_of = OUTAGE_DAEMON)

PROBLEM(frontend_isolated, AS_CRITICAL, USERS_SOME | MAIL_DELAYED,
	"Frontend {} reaches no server", "Frontend {} reaches the servers again",
	"A frontend reaches none of several servers.")

PROBLEM(server_unreachable, AS_CRITICAL, USERS_SOME | MAIL_DELAYED,
	"{} cannot be reached", "{} can be reached again",
	"Frontends cannot reach a working master or a Cyrus server.")

PROBLEM(login_process_down, AS_CRITICAL, USERS_SOME,
	"Nobody can log in at {}", "Logins work again at {}",
	"A [login process](isolation.md#operation) is down or hangs.")

PROBLEM(login_process_refused, AS_WARNING, USERS_PERHAPS,
	"{} cannot log in at a server", "{} can log in at all servers again",
	"A login process cannot log in at a server, so the API fails for its users.")

PROBLEM(login_process_cut_off, AS_CRITICAL | AS_WARNING, USERS_PERHAPS,
	"{} is not connected to the directory", "{} is connected to the directory again",
	"A login process has had no connection to the mupdate server for 10 s, although its frontend has one. "
	"This is critical once it lacks a change of the accounts, because it then refuses logins.",
	.if_critical = USERS_SOME)

PROBLEM(not_separated, AS_NOTICE, NO_EFFECT,
	"Some frontends have no login process", "All frontends have a login process",
	"An installed frontend has no [login process](isolation.md#the-login-process).")

PROBLEM(ticket_key_differs, AS_CRITICAL | AS_WARNING, NO_EFFECT,
	"The ticket key of {} does not match", "The ticket key of {} matches again",
	"A backend cannot read the tickets of a [login process](isolation.md#operation). This is a warning if only a "
	"mupdate server has another key.",
	.if_critical = USERS_SOME)

PROBLEM(login_secret_differs, AS_CRITICAL, USERS_PERHAPS,
	"{} has the wrong login_secret", "{} has the right login_secret",
	"A login process lacks the site's `login_secret`, or cannot decrypt some "
	"[credentials](isolation.md#encrypted-credentials).")

PROBLEM(logins_unencrypted, AS_NOTICE, NO_EFFECT,
	"Credentials are being encrypted", "Credentials are encrypted",
	"[Credentials](isolation.md#encrypted-credentials) are being encrypted, or their earlier form is not erased "
	"yet.")

PROBLEM(logins_decrypting, AS_NOTICE, NO_EFFECT,
	"Credentials are being decrypted", "Credentials are no longer being decrypted",
	"[Credentials](isolation.md#encrypted-credentials) are being converted to their unencrypted form.")

PROBLEM(logins_refused, AS_WARNING, USERS_SOME,
	"{} refuses known users after guesses", "{} accepts known users again",
	"Within five minutes, [guesses from an address](logins.md#guesses-from-one-address) have kept out a name "
	"that had logged in from there. Up to five addresses are named, each with five accounts (`refused_users`).")

PROBLEM(logins_held, AS_WARNING, USERS_SOME,
	"Restored logins on {} are held", "No logins on {} are held",
	"Some [logins came from a backup](../disaster.md#held-logins).")

PROBLEM(lookup_failed, AS_CRITICAL | AS_WARNING, USERS_PERHAPS | MAIL_DELAYED,
	"Lookups fail at {}", "Lookups work again at {}",
	"[Lookups](logins.md#groups-in-ldap) of groups, login names or Sieve lists fail, or requests to the [OAuth "
	"issuer](logins.md#errors). This is a warning unless logins need LDAP and all their lookups fail.",
	.if_critical = USERS_SOME)

PROBLEM(accounts_missing, AS_CRITICAL, USERS_SOME | MAIL_DELAYED | MAIL_AT_RISK,
	"Some users have no INBOX", "All users have an INBOX again",
	"A server has [lost the INBOX](../troubleshooting.md#a-user-is-missing) of some users, whose mail is "
	"deferred.")

PROBLEM(accounts_awaited, AS_NOTICE, USERS_PERHAPS | MAIL_DELAYED,
	"The cluster has no accounts yet", "The cluster has its accounts",
	"A new or [restored](backups.md#restore-everything) cluster has no accounts until its servers have masters.")

PROBLEM(accounts_ahead, AS_WARNING, USERS_PERHAPS,
	"{} has newer accounts than the directory", "The accounts of {} match the directory",
	"A server has [newer accounts](isolation.md#what-a-backend-may-write) than the directory, which refuses "
	"them.")

PROBLEM(accounts_outdated, AS_WARNING, USERS_PERHAPS,
	"The accounts on {} are out of date", "The accounts on {} are current again",
	"A daemon cannot store its copy of the accounts, has not stored a change for 3 s, or has failed for a minute "
	"to update it although it is connected. Check the disk of `configdirectory`. Meanwhile a frontend asks the "
	"mupdate server or gives temporary errors.")

PROBLEM(audit_delayed, AS_WARNING, NO_EFFECT,
	"{} cannot write to the audit log", "{} writes to the audit log again",
	"A connected daemon has failed for a minute to write [its audit events](api.md#the-audit-log).")

PROBLEM(domain_deletion_unfinished, AS_WARNING, NO_EFFECT,
	"The deletion of a domain is unfinished", "The deletion of the domain is finished",
	"The [purge of a domain](domains.md#deletion) is running, or has failed and must be repeated.")

PROBLEM(admin_mail_exposed, AS_WARNING, USERS_PERHAPS,
	"A domain administrator's mail may be exposed", "The administrator's new mail is private",
	"A domain's administrator has mail while a daemon lacks "
	"[`domain_admins_keep_names`](../domains.md#appoint-an-administrator), so their client may save it in shared "
	"folders. Each is named, up to 100 for a server.")

PROBLEM(restriction_awaited, AS_NOTICE, NO_EFFECT,
	"restrict_backends is not in force yet", "restrict_backends no longer waits",
	"[`restrict_backends`](isolation.md#when-it-is-in-force) waits for the named daemons.")

PROBLEM(restriction_differs, AS_WARNING, USERS_PERHAPS,
	"Some daemons lack restrict_backends", "The daemons agree on restrict_backends",
	"`restrict_backends` is in force, but some daemons lack it.")
