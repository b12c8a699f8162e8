/* alert_text.c - words an alert: the effect on users and mail, the announcements, the mail that was taken over, and
 * the other current problems. */
#include "alert_text.h"

#include <string.h>

#include "health_hosts.h"
#include "health_report.h"
#include "health_words.h"
#include "utc.h"

#define ALERT_COLUMNS 76
#define MAX_NAMED_KINDS 20 /* in a header field */

/* ---- titles ---- */

static bool is_alert_of_kind(const struct alert *a, enum problem_id id)
{
	return strcmp(a->kind, problem_kind(id)->name) == 0;
}

static const char *alert_time(struct health *h, int64_t time_s, const char *format)
{
	char text[UTC_TEXT];

	utc_text(time_s, format, text);
	return health_say(h, "%s UTC", text);
}

/* Whether the current problem P may hide that of A, which then has not been solved. */
static bool may_replace_alert(const struct health_problem *p, const struct alert *a)
{
	const struct problem_kind *kind = problem_kind_named(a->kind);

	if (p->severity != HEALTH_WARNING)
		return p->severity == HEALTH_CRITICAL;
	if (strcmp(p->subject, a->subject) == 0)
		return (kind->severities & AS_WARNING) != 0;
	if (problem_kind_named(p->kind)->begins_outage_of == OUTAGE_NONE)
		return false;
	return kind->symptom_of != OUTAGE_NONE || kind->likely_symptom_of != OUTAGE_NONE;
}

static bool is_alert_solved(const struct alert *a, struct health *h)
{
	const struct health_daemon *d = alert_daemon(a, h);
	const struct health_host *host = health_host_with_id(h, a->host);

	if (a->host != 0)
		return host != NULL && !host->is_absent;
	if (is_alert_of_kind(a, PROBLEM_member_down) || is_alert_of_kind(a, PROBLEM_frontend_down))
		return d != NULL && d->life == HEALTH_UP;
	if (a->is_of_daemon && d == NULL)
		return false;
	HEALTH_EACH (p, h->problems, h->problem_count) {
		if (may_replace_alert(p, a))
			return false;
	}
	return true;
}

static const char *title_with_subject(struct health *h, const char *pattern, const char *subject)
{
	return health_say(h, "%s", problem_fill_title(pattern, subject).text);
}

static const char *title_naming_kind(const struct alert *a, struct health *h, const char *pattern)
{
	if (a->subject[0] == '\0' || strcmp(a->subject, "murder") == 0) /* it concerns the cluster */
		return title_with_subject(h, pattern, a->kind);
	return title_with_subject(h, pattern, health_say(h, "%s of %s", a->kind, a->subject));
}

/* The table's title is used only if the problem was solved. */
static const char *title_of_end(const struct alert *a, struct health *h)
{
	const struct health_host *host = health_host_with_id(h, a->host);

	if (a->found != NULL)
		return title_naming_kind(a, h, "{} had ended, and has returned");
	if (a->host != 0 && host == NULL && h->plan != NULL)
		return title_with_subject(h, "Host {} has left the site", a->subject);
	if (!is_alert_solved(a, h))
		return title_naming_kind(a, h, "No longer reported: {}");
	if (host != NULL && strcmp(host->name, a->subject) != 0)
		return title_with_subject(h, "Host {} has been replaced", a->subject);
	return health_say(h, "%s", problem_end_title(a->kind, a->subject).text);
}

/* Whether the host of A is running again, but does not have all that it should have. */
static bool is_alert_recovering(const struct alert *a)
{
	if (a->found == NULL || alert_is_found_itself(a))
		return false;
	return problem_kind_named(a->found->kind)->begins_outage_of == OUTAGE_NONE;
}

const char *alert_title(const struct alert *a, struct health *h)
{
	if (a->announced == HEALTH_OK)
		return title_of_end(a, h);
	if (is_alert_recovering(a))
		return title_with_subject(h, "Host {} was down, and is recovering", a->subject);
	if (a->found != NULL)
		return health_say(h, "%s", problem_title(a->found->kind, a->found->subject).text);
	return health_say(h, "%s (as of %s)", problem_title(a->kind, a->subject).text,
	                  alert_time(h, a->announced_s, "%H:%M"));
}

/* ---- the mail ---- */

struct alert_writer {
	struct health *health;
	struct alert_text text;
	size_t count;                              /* of the announcements so far */
	const struct alert *described[MAX_ALERTS]; /* those whose current problem is in the body */
	size_t described_count;
};

static const char *label_of_alert(const struct alert *a)
{
	if (a->announced == HEALTH_OK)
		return "ENDED:";
	return a->announced == HEALTH_CRITICAL ? "CRITICAL:" : "WARNING:";
}

static void add_alert_lines(struct alert_writer *w, const char *label, const char *text)
{
	health_report_lines(&w->text.body, label, text, ALERT_COLUMNS);
}

static void add_alert_details(struct alert_writer *w, const struct alert *a)
{
	struct health *h = w->health;
	const char *began = health_say(h, "It began at %s", alert_time(h, a->since_s, "%Y-%m-%d %H:%M"));

	if (a->announced == HEALTH_OK) {
		add_alert_lines(w, "",
		                health_say(h, "%s, and lasted %s.", began,
		                           health_duration(h, a->until_s - a->since_s)));
		return;
	}
	if (a->found == NULL || is_alert_recovering(a)) {
		add_alert_lines(w, "", health_say(h, "%s. An earlier check reported:", began));
		add_alert_lines(w, "", a->text);
		return;
	}
	add_alert_lines(w, "", health_say(h, "%s.", began));
	add_alert_lines(w, "", a->found->text);
	add_alert_lines(w, "    next:", a->found->advice);
	add_alert_lines(w, "  manual:", problem_page(a->found->kind).text);
	w->described[w->described_count++] = a;
}

static void add_announcement(struct alert_writer *w, const struct alert *a)
{
	struct health *h = w->health;
	const char *title = alert_title(a, h), *kind = problem_kind_named(a->kind)->name;

	if (w->count == 0)
		w->text.subject = health_say(h, "%s %s", label_of_alert(a), title);
	if (w->count++ < MAX_NAMED_KINDS && !bytes_has_word(bytes_of(w->text.kinds), bytes_of(kind)))
		w->text.kinds = health_say(h, "%s%s%s", w->text.kinds, w->text.kinds[0] != '\0' ? " " : "", kind);
	add_alert_lines(w, label_of_alert(a), title);
	add_alert_details(w, a);
	buffer_add_u8(&w->text.body, '\n');
}

/* The order of the status, in which effects precede their causes. Of the absent problems, lost hosts come first. */
static size_t rank_of_alert(const struct alert *a, const struct health *h)
{
	if (a->found != NULL)
		return (size_t)(a->found - h->problems);
	return h->problem_count + (a->host == 0);
}

static void add_announcements(struct alert_writer *w, const struct alert_list *l, unsigned recipient_bit,
                              enum health_severity announced)
{
	for (size_t rank = 0; rank < w->health->problem_count + 2; rank++) {
		for (size_t i = 0; i < l->count; i++) {
			const struct alert *a = &l->at[i];

			if ((a->unsent & recipient_bit) == 0 || a->announced != announced)
				continue;
			if (rank_of_alert(a, w->health) == rank)
				add_announcement(w, a);
		}
	}
}

static void add_takeovers(struct alert_writer *w, const struct alert_takeovers *takeovers)
{
	struct health *h = w->health;
	const char *frontend;
	json_t *value;

	json_object_foreach ((json_t *)takeovers->counts, frontend, value) {
		const long long count = health_count(value);

		add_alert_lines(w, "QUEUE:",
		                health_say(h, "%lld message%s from the queue of %s %s been taken over since %s.", count,
		                           count == 1 ? "" : "s", frontend, count == 1 ? "has" : "have",
		                           alert_time(h, takeovers->since_s, "%Y-%m-%d %H:%M")));
		buffer_add_u8(&w->text.body, '\n');
	}
}

static bool is_problem_described(const struct alert_writer *w, const struct health_problem *p)
{
	for (size_t i = 0; i < w->described_count; i++) {
		if (w->described[i]->found == p)
			return true;
	}
	return false;
}

static void add_other_problems(struct alert_writer *w)
{
	struct health *h = w->health;
	size_t count = 0;

	if (h->severity < HEALTH_WARNING)
		buffer_addf(&w->text.body, "The current status: %s\n\n", health_report_title(h).text);
	for (size_t i = 0; i < h->problem_count && i < MAX_ALERTS && h->problems[i].severity >= HEALTH_WARNING; i++) {
		if (is_problem_described(w, &h->problems[i]))
			continue;
		if (h->problems[i].repeats && !health_is_effect(&h->problems[i]))
			continue;
		if (count++ == 0)
			buffer_addf(&w->text.body, "%s problems:\n\n",
			            w->described_count > 0 ? "Other current" : "Current");
		health_report_in_list(&h->problems[i], ALERT_COLUMNS, &w->text.body);
		buffer_add_u8(&w->text.body, '\n');
	}
}

int64_t alert_text_queue_lost_s(const struct alert_list *l, unsigned recipient_bit)
{
	int64_t first_s = 0;

	for (size_t i = 0; i < l->count; i++) {
		const struct alert *a = &l->at[i];

		if ((a->unsent & recipient_bit) == 0)
			continue;
		if (a->host == 0 && !is_alert_of_kind(a, PROBLEM_frontend_down))
			continue;
		if (first_s == 0 || a->since_s < first_s)
			first_s = a->since_s;
	}
	return first_s;
}

struct alert_text alert_text_write(const struct alert_list *l, unsigned recipient_bit, struct health *h,
                                   const struct alert_takeovers *takeovers)
{
	struct alert_writer w = { .health = h, .text.kinds = "" };
	bool has_only_ends;

	buffer_addf(&w.text.body, "%s\n\n", problem_effect_sentence(h->effects).text);
	add_announcements(&w, l, recipient_bit, HEALTH_CRITICAL);
	add_announcements(&w, l, recipient_bit, HEALTH_WARNING);
	has_only_ends = w.count == 0;
	add_announcements(&w, l, recipient_bit, HEALTH_OK);
	if (w.count > 1)
		w.text.subject = health_say(h, "%s (and %zu more)", w.text.subject, w.count - 1);
	if (has_only_ends && w.count > 0 && h->severity == HEALTH_CRITICAL)
		w.text.subject = health_say(h, "%s; the status is critical", w.text.subject);
	add_takeovers(&w, takeovers);
	add_other_problems(&w);
	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		if (d->is_self)
			buffer_addf(&w.text.body, "This is the view of %s. ", health_name(h, d));
	}
	buffer_add_str(&w.text.body, "Run `roost status` for the details.\n");
	return w.text;
}
