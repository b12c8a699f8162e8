/* problems_daemons.inc - the problems that any daemon can have, with those of certificates, settings and alerts. */

PROBLEM(cut_off, AS_CRITICAL, USERS_UNKNOWN | MAIL_UNKNOWN,
	"{} reaches no other daemon", "{} reaches other daemons again",
	"The daemon that you asked has tried at least three others, and reaches none.")

PROBLEM(connections_full, AS_CRITICAL, USERS_PERHAPS | MAIL_DELAYED,
	"{} has no room for new connections", "{} accepts new connections again",
	"A port has reached `max_connections`, or no file descriptors are left.")

PROBLEM(daemon_crashed, AS_WARNING | AS_NOTICE, NO_EFFECT,
	"A daemon has crashed", "The daemon has not crashed again",
	"A daemon has [crashed or hung](cluster.md#crashes-and-hangs). This becomes a notice after an hour, and ends "
	"after a day.")

PROBLEM(input_left_out, AS_WARNING, USERS_SOME | MAIL_UNKNOWN,
	"An input is left out after crashes", "The input is no longer left out",
	"An input has caused repeated crashes, and [is left out](cluster.md#crashes-and-hangs).")

PROBLEM(draining, AS_NOTICE, NO_EFFECT,
	"{} is stopping", "{} is no longer stopping",
	"A daemon is stopping gracefully.")

PROBLEM(background_delayed, AS_WARNING, USERS_PERHAPS,
	"Background work of {} is delayed", "Background work of {} runs again",
	"A background job has been failing for a minute, or stalled for five. The reasons are in `delayed_jobs`.")

PROBLEM(pool_stalled, AS_CRITICAL, USERS_SOME | MAIL_DELAYED,
	"Threads of {} make no progress", "Threads of {} make progress again",
	"A [pool of threads](cluster.md#hangs) has stalled, so large messages, searches or scripts may wait.")

PROBLEM(daemon_unlisted, AS_WARNING, USERS_PERHAPS | MAIL_DELAYED,
	"{} refuses a daemon at an unlisted address", "{} no longer refuses a daemon",
	"Within five minutes, a daemon's account was refused from outside "
	"[`privileged_networks`](logins.md#listed-networks). Or, with `strict_logins`, such an address has tried "
	"MUPDATE, LMTP or replication for 30 s.")

PROBLEM(sandbox_incomplete, AS_WARNING, NO_EFFECT,
	"The sandbox of {} is incomplete", "The sandbox of {} is no longer incomplete",
	"With `sandbox: yes`, the kernel [lacks](isolation.md#older-kernels) seccomp or Landlock.")

PROBLEM(launcher_lost, AS_WARNING, USERS_PERHAPS | MAIL_DELAYED,
	"{} cannot start other programs", "{} can start other programs again",
	"A daemon's [launcher](isolation.md#programs-outside-the-sandbox) was killed. Restart the daemon.")

PROBLEM(library_missing, AS_WARNING, USERS_PERHAPS,
	"{} cannot load a library", "{} has all its libraries",
	"A daemon cannot load libcurl, libldap, libical or an SQL client. Install it.")

PROBLEM(clock_differs, AS_WARNING, USERS_PERHAPS,
	"The clock of {} differs from the others", "The clock of {} agrees with the others",
	"A clock is more than 5 s from the median of all clocks.")

PROBLEM(reload_refused, AS_WARNING, NO_EFFECT,
	"{} could not reload a file", "{} has reloaded its files",
	"The last reload of the configuration or another file has failed.")

PROBLEM(settings_differ, AS_WARNING, USERS_PERHAPS | MAIL_DELAYED,
	"The setting {} differs", "The setting {} agrees again",
	"Daemons [must agree on a key](status.md#settings-that-differ), and do not.")

PROBLEM(naming_differs, AS_WARNING, USERS_PERHAPS | MAIL_DELAYED,
	"The daemons disagree on the naming rules", "The daemons agree on the naming rules",
	"The daemons disagree about [the site's naming rules](mailboxes.md#the-sites-naming-rules), so mail may be "
	"deferred.")

PROBLEM(versions_differ, AS_NOTICE, NO_EFFECT,
	"An upgrade is not finished", "The upgrade is finished",
	"An upgrade is not finished. The text names daemons that [delay or ignore accounts](../upgrade.md#accounts).")

PROBLEM(certificate_invalid, AS_CRITICAL, USERS_PERHAPS | MAIL_DELAYED,
	"Invalid certificate: {}", "Valid certificate again: {}",
	"A certificate that clients, commands or daemons verify has expired or is not yet valid.")

PROBLEM(certificate_expiring, AS_WARNING, NO_EFFECT,
	"Certificate needs renewal: {}", "Certificate renewed: {}",
	"A certificate has less than 14 days left (a public one, also less than a quarter of its lifetime), or its "
	"CA expires first, within 90 days. An invalid certificate also counts if no daemon verifies it, or if it is "
	"public but not for `public_name`.")

PROBLEM(certificate_renewal_failed, AS_WARNING, NO_EFFECT,
	"Renewal failed: {}", "Renewal no longer fails: {}",
	"certbot has failed to renew or obtain a public certificate, or [has lost its "
	"settings](certificates.md#after-a-restore).")

PROBLEM(certificate_differs, AS_WARNING, USERS_PERHAPS,
	"The certificates at {} differ", "The certificates at {} agree again",
	"Postfix or nginx [presents another certificate](certificates.md#what-the-status-compares) than the frontend "
	"on its host.")

PROBLEM(mx_certificate_untrusted, AS_WARNING, MAIL_DELAYED,
	"Postfix at {} has no public certificate", "Postfix at {} has a public certificate",
	"A frontend has a public certificate for its MX, but Postfix presents none, so [MTA-STS](dns.md#mta-sts) is "
	"not enforced.")

PROBLEM(alert_unsent, AS_WARNING, NO_EFFECT,
	"An alert could not be sent", "Alerts are sent again",
	"The MTA has not accepted [an alert](status.md#alerts).")

PROBLEM(alert_ping_failed, AS_WARNING, NO_EFFECT,
	"The ping to the monitor fails", "The ping to the monitor works again",
	"[The request](status.md#the-ping) to `alert_ping_url` has failed.")

PROBLEM(alerts_overdue, AS_WARNING, NO_EFFECT,
	"{} has stopped checking for alerts", "{} checks for alerts again",
	"The check for [alerts](status.md#alerts) is two minutes late.")

PROBLEM(alert_bounced, AS_WARNING, NO_EFFECT,
	"An alert to {} has bounced", "The bounce of an alert to {} is cleared",
	"[The bounce of an alert](status.md#bounces) has reached the postmaster.")
