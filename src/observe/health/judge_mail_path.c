/* judge_mail_path.c - the programs on each frontend's host, and the probes that pass through them. The frontend has
 * already left out failures that are brief, or that another one explains. */
#include <string.h>

#include "health_private.h"

#define POSTFIX_ADVICE \
	"Run `postfix check` there, and read `journalctl -u 'postfix*' -u rspamd`. After an upgrade of Debian, run `roost setup`."
/* Where a probe fails at one of these, mail may be rejected rather than deferred, unless the queue is full. */
#define REJECTING_STAGES "incoming outgoing signing delivery"
#define MAX_SIGNATURES_AGE_S (3 * 24 * 3600) /* ClamAV publishes new ones every day */

static const struct path_effect {
	const char *part;
	enum health_severity severity;
	const char *effect;
	const char *advice; /* NULL: it is a program, which is restarted */
} path_effects[] = {
	{ "smtp", HEALTH_CRITICAL, "the host accepts no mail", NULL },
	{ "site-smtp", HEALTH_CRITICAL, "mail from JMAP and Sieve waits", NULL },
	{ "submission", HEALTH_CRITICAL, "users cannot send mail there", NULL },
	{ "submissions", HEALTH_CRITICAL, "users cannot send mail there", NULL },
	{ "rspamd", HEALTH_CRITICAL, "incoming and outgoing mail is deferred", NULL },
	{ "clamav", HEALTH_CRITICAL, "incoming and outgoing mail is deferred", NULL },
	{ "redis", HEALTH_WARNING, "the spam filter cannot learn, or use what it has learned", NULL },
	{ "unbound", HEALTH_CRITICAL, "mail from and to other sites is deferred", NULL },
	{ "mta-sts", HEALTH_CRITICAL, "mail to other sites waits", NULL },
	{ "nginx", HEALTH_CRITICAL, "webmail, JMAP and DAV cannot be reached", NULL },
	{ "php", HEALTH_CRITICAL, "webmail is down", NULL },
	{ "policy", HEALTH_CRITICAL,
	  "Users cannot send mail at ports 465 and 587, because the policy service does not answer",
	  "Check that the frontend has policy_listen as `roost setup` writes it, and then restart the frontend." },
	{ "dns", HEALTH_WARNING, "Names of other sites cannot be resolved securely",
	  "Check the clock there, that the firewall lets DNS out, and `journalctl -u unbound`." },
	{ "service-address", HEALTH_CRITICAL, "The service address cannot be held",
	  "Read `journalctl -u keepalived -u roost-address` there." },
	{ "incoming", HEALTH_CRITICAL, "Incoming mail does not pass", POSTFIX_ADVICE },
	{ "outgoing", HEALTH_CRITICAL, "Outgoing mail does not pass", POSTFIX_ADVICE },
	{ "filter", HEALTH_CRITICAL, "Incoming mail is not filtered",
	  "Run `roost setup` there, which shows how the settings of Postfix and Rspamd differ from Roost's." },
	{ "virus-scan", HEALTH_CRITICAL, "Mail is not scanned for viruses",
	  "Run `roost config set virus_scanner clamav`. `roost setup` there shows changed files of Rspamd." },
	{ "signing", HEALTH_CRITICAL, "Outgoing mail is not signed correctly",
	  "Check the key with `roost dkim show`, and read `journalctl -u rspamd` there. `roost setup` shows changed settings." },
	{ "delivery", HEALTH_CRITICAL, "Mail is not delivered",
	  "Read the log of that server's master, and check the network to its LMTP port." },
	{ "list", HEALTH_WARNING, "The mail path is not checked", "Run `roost setup` there." },
};

/* A frontend of a later release may report other parts. */
static const struct path_effect *effect_of_part(const json_t *part)
{
	static const struct path_effect other = { "", HEALTH_WARNING, "A check of the mail path fails",
		                                  "Read the frontend's log." };

	HEALTH_EACH (e, path_effects, sizeof(path_effects) / sizeof(path_effects[0])) {
		if (strcmp(e->part, json_get_text(part, "name")) == 0)
			return e;
	}
	return &other;
}

static bool has_part_failed(const json_t *part)
{
	return strcmp(json_get_text(part, "state"), "failed") == 0;
}

static const char *program_advice(struct health *h, const json_t *part, const char *addresses)
{
	const char *unit = json_get_text(part, "unit");

	if (json_get_flag(part, "uninstalled"))
		return health_say(
			h, "Run `roost setup` there, because %s is no longer installed, as after an upgrade of Debian.",
			unit);
	if (strcmp(json_get_text(part, "name"), "clamav") == 0)
		return health_say(h,
		                  "ClamAV needs enough memory, and the signatures that freshclam downloads. "
		                  "Read `journalctl -u 'clamav*'` there, then run: systemctl restart %s (%s: %s)",
		                  unit, addresses, json_get_text(part, "why"));
	return health_say(h, "Read `journalctl -u '%s*'` there, then run: systemctl restart %s (%s: %s)", unit, unit,
	                  addresses, json_get_text(part, "why"));
}

/* One problem names all failing ports of a program. */
static void blame_program(struct health *h, struct health_daemon *f, const json_t *parts, const json_t *part)
{
	const struct path_effect *e = effect_of_part(part);
	const char *unit = json_get_text(part, "unit"), *addresses = "";
	const json_t *other;
	size_t i;

	json_array_foreach (parts, i, other) {
		if (has_part_failed(other) && strcmp(json_get_text(other, "unit"), unit) == 0)
			addresses = health_join(h, addresses, json_get_text(other, "address"));
	}
	health_raise(&f->severity, e->severity);
	health_add(h, (struct health_finding){
			      e->severity, PROBLEM_mail_program_down, health_say(h, "%s/%s", f->name, unit),
			      health_say(h, "%s does not work on %s (%s): %s", json_get_text(part, "title"),
	                                 health_host(h, f), f->name, e->effect),
			      program_advice(h, part, addresses) });
}

/* Otherwise the server has its problem already, or the failure is that of a former master. */
static bool should_deliver(const struct health *h, const struct health_daemon *f, const json_t *part)
{
	const char *why;

	HEALTH_EACH (s, h->servers, h->server_count) {
		if (strcasecmp(s->name, json_get_text(part, "server")) == 0)
			return health_reach(f, s, &why) != HEALTH_DOWN &&
			       (s->is_cyrus || (s->serving != NULL && !s->serving->is_stopping &&
			                        s->successor == NULL && s->epoch == health_number(part, "epoch")));
	}
	return false;
}

static void blame_stage(struct health *h, struct health_daemon *f, const json_t *part)
{
	const struct path_effect *e = effect_of_part(part);
	const char *server = json_get_text(part, "server");
	const bool is_disk_full = health_find(h, PROBLEM_queue_disk_full, health_name(h, f)) != NULL;

	if (!is_disk_full && bytes_has_word(BYTES_LIT(REJECTING_STAGES), bytes_of(e->part)))
		h->effects |= MAIL_UNKNOWN;
	health_raise(&f->severity, e->severity);
	health_add(h, (struct health_finding){ e->severity, PROBLEM_mail_path_broken,
	                                       health_say(h, "%s/%s%s%s", f->name, json_get_text(part, "name"),
	                                                  server[0] != '\0' ? "/" : "", server),
	                                       health_say(h, "%s %s%s%s %s (%s): %s", e->effect,
	                                                  server[0] != '\0' ? "to " : "", server,
	                                                  server[0] != '\0' ? " from" : "on", health_host(h, f),
	                                                  f->name, json_get_text(part, "why")),
	                                       e->advice });
}

/* Returns whether a problem was found. */
static bool judge_path_parts(struct health *h, struct health_daemon *f, const json_t *parts)
{
	const size_t before = h->problem_count;
	const json_t *part;
	size_t i;

	json_array_foreach (parts, i, part) {
		if (!has_part_failed(part))
			continue;
		if (effect_of_part(part)->advice == NULL)
			blame_program(h, f, parts, part);
		else if (json_get_text(part, "server")[0] == '\0' || should_deliver(h, f, part))
			blame_stage(h, f, part);
	}
	return h->problem_count > before;
}

static const char *first_open_part(struct health *h, const json_t *parts)
{
	const json_t *part;
	size_t i;

	json_array_foreach (parts, i, part) {
		if (strcmp(json_get_text(part, "state"), "passed") != 0)
			return health_say(h, " (%s: %s)", json_get_text(part, "title"), json_get_text(part, "why"));
	}
	return "";
}

static void judge_path_of(struct health *h, struct health_daemon *f, const json_t *path)
{
	const json_t *parts = json_object_get(path, "parts");

	if (json_get_flag(path, "overdue"))
		health_blame(h, f, HEALTH_WARNING, PROBLEM_mail_path_overdue,
		             health_say(h, "The mail path of %s has not been checked for %s", f->name,
		                        health_duration(h, health_number(path, "age_s"))),
		             "Read its log, and restart it if this lasts.");
	else if (!judge_path_parts(h, f, parts) && strcmp(json_get_text(path, "state"), "passed") != 0)
		health_note_unchecked(h, f, PROBLEM_mail_path_unproved,
		                      health_say(h, "The mail path of %s is being checked", f->name),
		                      health_say(h, "Ask again in a moment%s.", first_open_part(h, parts)));
}

static void judge_virus_signatures(struct health *h, struct health_daemon *f, const json_t *path)
{
	const int64_t age_s = (int64_t)health_number(path, "virus_signatures_age_s");

	if (age_s <= MAX_SIGNATURES_AGE_S)
		return;
	health_blame(h, f, HEALTH_WARNING, PROBLEM_virus_signatures_old,
	             health_say(h, "The virus signatures on %s (%s) are %s old, so newer viruses pass",
	                        health_host(h, f), f->name, health_duration(h, age_s)),
	             "Read `journalctl -u clamav-freshclam` there, and check that the firewall lets DNS and HTTPS out. "
	             "Then run: systemctl enable clamav-freshclam; systemctl restart clamav-freshclam");
}

void judge_mail_paths(struct health *h)
{
	HEALTH_EACH (f, h->frontends, h->frontend_count) {
		const json_t *path = json_object_get(f->page, "mail_path");

		if (path == NULL || f->is_stopping)
			continue;
		judge_path_of(h, f, path);
		judge_virus_signatures(h, f, path);
		judge_host_certificates(h, f, path);
	}
}
