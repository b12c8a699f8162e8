/* problems_mail.inc - the problems of the mail path, the queues and outgoing mail. See problem_kind.h. */

PROBLEM(mail_deferred, AS_WARNING | AS_NOTICE, MAIL_DELAYED,
	"Mail is being deferred", "Mail is no longer deferred",
	"A recipient got 4xx in the last minute, other than for quota, and no other reply since. A critical problem "
	"hides this. It is a notice if ten deliveries were deferred in a minute for other reasons, such as quota.")

PROBLEM(mailbox_deferring, AS_WARNING, MAIL_DELAYED | MAIL_AT_RISK,
	"Mail for {} has been deferred for hours", "Mail for {} is no longer deferred",
	"A full or missing mailbox has [deferred mail for two hours](status.md#mailboxes-that-defer-mail), which will "
	"bounce in the end. A delivery to it ends this, and so do seven hours without an attempt.")

PROBLEM(mailboxes_deferring, AS_WARNING, MAIL_DELAYED | MAIL_AT_RISK,
	"Further mailboxes defer mail at {}", "No further mailboxes defer mail at {}",
	"`mailbox_deferring` applies to more than ten mailboxes of a frontend, or `log_addresses: no` hides an "
	"address.")

PROBLEM(mail_program_down, AS_CRITICAL | AS_WARNING, NO_EFFECT,
	"{2} does not work on {1}", "{2} works again on {1}",
	"A program on [the mail path](status.md#what-the-status-reports) is stopped, hangs or answers wrongly. For "
	"Redis, this is a warning.",
	.if_critical = USERS_PERHAPS | MAIL_DELAYED)

PROBLEM(mail_path_broken, AS_CRITICAL | AS_WARNING, MAIL_DELAYED,
	"The mail path of {1} fails: {2}", "The mail path of {1} works again: {2}",
	"A probe or another check of [the mail path](status.md#what-the-status-reports) fails. For `dns` and an "
	"unreadable list of programs, this is a warning.",
	.if_critical = USERS_PERHAPS)

PROBLEM(mail_path_overdue, AS_WARNING, MAIL_DELAYED,
	"The mail path of {} is not being checked", "The mail path of {} is checked again",
	"A frontend has not checked [its mail path](status.md#the-mail-path) for an interval and nine timeouts.")

PROBLEM(virus_signatures_old, AS_WARNING, NO_EFFECT,
	"The virus signatures of {} are old", "The virus signatures of {} are current again",
	"The newest signatures that a host's [ClamAV](../viruses.md) has loaded were published more than three days "
	"ago. Mail is still scanned with them.")

PROBLEM(mta_accepts_larger_messages, AS_WARNING, MAIL_AT_RISK,
	"Postfix at {} accepts too large messages", "The size limits at {} agree again",
	"A port of a host's Postfix offers a larger `SIZE` than its frontend's `maxmessagesize`, so such mail is "
	"accepted and then bounced.")

PROBLEM(queue_disk_full, AS_CRITICAL, USERS_PERHAPS | MAIL_DELAYED,
	"The disk of the queue at {} is full", "The queue at {} accepts mail again",
	"The disk of a [mail queue](mta.md#the-mail-queue) is so full that Postfix answers 452. Queued mail is kept.")

PROBLEM(queue_disk_low, AS_WARNING, NO_EFFECT,
	"The disk of the queue at {} is nearly full", "The disk of the queue at {} has room again",
	"A [mail queue](mta.md#the-mail-queue) has less than three times the space that Postfix needs.")

PROBLEM(queue_large, AS_WARNING, MAIL_DELAYED,
	"The mail queue at {} is large", "The mail queue at {} is no longer large",
	"A queue has 1,000 messages, or has grown by 100 in ten minutes.")

PROBLEM(queue_old, AS_WARNING | AS_NOTICE, MAIL_DELAYED,
	"Old mail waits in the queue at {}", "Less old mail waits in the queue at {}",
	"20 messages have waited for an hour. With fewer, this is a notice.")

PROBLEM(queue_held, AS_WARNING, MAIL_DELAYED,
	"Mail is on hold at {}", "No mail is on hold at {}",
	"Messages are on hold.")

PROBLEM(queue_not_copied, AS_CRITICAL | AS_WARNING | AS_NOTICE, NO_EFFECT,
	"Queued mail at {} has no second copy", "Queued mail at {} is copied again",
	"A host cannot store [copies of its mail](mta.md#copies), lacks some, or makes none although others do. This "
	"is critical if `min_copies` defers mail.",
	.if_critical = USERS_PERHAPS | MAIL_DELAYED,
	.likely_symptom_of = OUTAGE_COPIED_QUEUE, .recovery_of = OUTAGE_DAEMON)

PROBLEM(queue_copies_down, AS_WARNING, NO_EFFECT,
	"roost-copies is down at {}", "roost-copies is back at {}",
	"`roost-copies` does not answer, so new mail gets no [copy](mta.md#copies).",
	.recovery_of = OUTAGE_DAEMON)

PROBLEM(queue_copies_stuck, AS_WARNING, MAIL_DELAYED,
	"roost-copies is stuck at {}", "roost-copies works again at {}",
	"`roost-copies` cannot drop, park or take over mail.")

PROBLEM(queue_copies_damaged, AS_WARNING, MAIL_AT_RISK,
	"{} has damaged copies of queued mail", "{} has no damaged copies of queued mail",
	"Copies from a lost host cannot be taken over.")

PROBLEM(queue_copies_unusable, AS_WARNING, NO_EFFECT,
	"The copies of the queue at {} are unusable", "The copies of the queue at {} are usable",
	"[A probe](status.md#the-probes) got no copy, or an undeliverable one.")

PROBLEM(queue_service_down, AS_WARNING, MAIL_DELAYED,
	"The queue at {} cannot be examined", "The queue at {} can be examined again",
	"[`roost-queue`](mta.md#the-service) does not provide the queue's figures.")

PROBLEM(queue_log_unread, AS_WARNING, NO_EFFECT,
	"{} cannot read Postfix's log", "{} reads Postfix's log again",
	"[`roost-queue`](mta.md#the-service) does not provide Postfix's log.")

PROBLEM(outbox_stuck, AS_WARNING | AS_NOTICE, MAIL_DELAYED,
	"The outbox of {} is stuck", "The outbox of {} works again",
	"A job in [the outbox](sieve.md#the-outbox) is older than `outbox_warn_s`.",
	.likely_symptom_of = OUTAGE_TRAINING_SERVER)

PROBLEM(forward_lost, AS_WARNING | AS_NOTICE, NO_EFFECT,
	"Mail for {1} was not forwarded", "No mail for {1} was given up recently",
	"A user's redirect in [the outbox](sieve.md#the-outbox) was refused, or has expired. This is a warning for an "
	"hour, and a notice for the rest of a day. A disabled or locked user does not cause it.")

PROBLEM(forwarding_stopped, AS_WARNING | AS_NOTICE, NO_EFFECT,
	"Forwarding is stopped for users on {}", "No forwarding is stopped on {}",
	"Users [forward](sieve.md#the-out-of-office-reply-and-forwarding) to more addresses than `sieve_max_redirects` "
	"or `sieve_max_actions` allows, so none of their mail is forwarded. If the limit is 0, this is a notice.")

PROBLEM(mail_hidden, AS_WARNING, USERS_SOME | MAIL_DELAYED,
	"Unswitched users on {} have mail in Roost", "No mail on {} waits for a switch",
	"Roost has received mail for imported users whom their old server still serves. They cannot see it before "
	"[their switch](import.md#the-switch), which ends this. So does removing that mail. "
	"`roost user list --hidden-mail` names all of them. Alerts to an unswitched postmaster are hidden too.")

PROBLEM(sending_limited, AS_WARNING, USERS_SOME,
	"{} has reached the limit on sending", "{} is below the limit on sending",
	"A user, device or domain has reached [its limit](sending.md#limits) within an hour. Changing the limit, "
	"locking the user or removing the device ends this.")

PROBLEM(scripts_failing, AS_WARNING, USERS_SOME,
	"Sieve scripts on {} cannot run", "All Sieve scripts on {} can run",
	"Active [Sieve scripts cannot run](../sieve.md#find-failing-scripts).")

PROBLEM(learner_failing, AS_WARNING, NO_EFFECT,
	"{} cannot train a spam filter", "{} no longer fails to train a spam filter",
	"The latest [spam training](spam.md#training) has failed within an hour. The reason is in `learner_failure`.",
	.symptom_of = OUTAGE_TRAINING_SERVER)

PROBLEM(filter_learning, AS_NOTICE, NO_EFFECT,
	"{} is training a new spam filter", "{} has trained the new spam filter",
	"A server is training [a new spam filter](spam.md#a-new-filter) for the frontends in `learning_filters`.")

PROBLEM(push_refused, AS_WARNING | AS_NOTICE, USERS_PERHAPS,
	"Push messages from {} fail", "Push messages from {} no longer fail",
	"The last three messages to a [push service](jmap.md#push-services) have failed, the latest within two "
	"hours. For a single user, this is a notice.")

PROBLEM(dkim_key_missing, AS_WARNING, USERS_PERHAPS | MAIL_UNKNOWN,
	"A domain has no DKIM key", "All domains have DKIM keys",
	"A host signs mail, but a domain has no [DKIM key](dns.md#dkim-keys).")

PROBLEM(dkim_key_unreadable, AS_CRITICAL, USERS_PERHAPS | MAIL_DELAYED,
	"{} cannot decrypt a DKIM key", "{} can decrypt all DKIM keys",
	"A host's `dkim_secret` does not decrypt a [DKIM key](dns.md#dkim-keys).")

PROBLEM(dkim_key_unencrypted, AS_NOTICE, NO_EFFECT,
	"A DKIM key is not encrypted", "All DKIM keys are encrypted",
	"`dkim_secret` is set, but a key was stored without it.")

PROBLEM(site_domain_lost, AS_WARNING, MAIL_AT_RISK,
	"{} has lost its MX records", "The site's domain has MX records again",
	"The domain of the site's own mail had MX records, and now has none. The mail path's Unbound is asked. Renew "
	"the domain, or [move the site](../domains.md#move-the-site-to-another-domain).")
