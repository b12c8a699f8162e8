/* alert_list.c - counts the rounds of each problem, and merges the lists of several daemons. */
#include "alert_list.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "alloc.h"
#include "health_hosts.h"
#include "health_words.h"
#include "json.h"
#include "mime_encode.h"

#define ROUNDS_TO_BEGIN (ALERT_ROUNDS_PER_DELAY + 1)
#define ROUNDS_TO_JOIN 3 /* a problem of this age is announced together with one that is due */
#define ROUNDS_TO_END 3u /* doubled by each relapse */
#define MAX_RELAPSES 6
#define RELAPSE_WITHIN_S 86400
#define ENDED_KEPT_S (7 * 86400)
#define ENDED_KEPT_IN_LONG_LIST_S 3600
#define LONG_ALERT_LIST 100
#define MAX_ALERTS_WITH_WARNINGS 200 /* leaves room for critical problems */

#define SET_ALERT_TEXT(field, text) set_alert_text(field, sizeof(field), text)

static void set_alert_text(char *field, size_t size, const char *text)
{
	(void)snprintf(field, size, "%.*s", BYTES_FMT(mime_cut(bytes_of(text), size - 1)));
	for (char *c = field; *c != '\0'; c++) {
		if ((uint8_t)*c < ' ' || *c == 0x7f)
			*c = '?';
	}
}

static struct alert alert_named(const char *kind, const char *subject)
{
	struct alert a = { 0 };

	SET_ALERT_TEXT(a.kind, kind);
	SET_ALERT_TEXT(a.subject, subject);
	return a;
}

static struct alert *find_same_alert(const struct alert_list *l, const struct alert *like)
{
	for (size_t i = 0; i < l->count; i++) {
		if (strcmp(l->at[i].kind, like->kind) == 0 && strcmp(l->at[i].subject, like->subject) == 0)
			return &l->at[i];
	}
	return NULL;
}

static struct alert *append_alert(struct alert_list *l, struct alert a)
{
	l->at = must_realloc(l->at, l->count + 1, sizeof(a));
	l->at[l->count] = a;
	return &l->at[l->count++];
}

static void raise_version(int64_t *version, int64_t now_s)
{
	*version = MAX(*version + 1, now_s);
}

bool alert_view_is_blind(const struct health *h)
{
	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		if (!d->is_self && d->life == HEALTH_UP && (d->page != NULL || d->role == HEALTH_MUPDATE))
			return false;
	}
	return true;
}

/* The subject is the daemon's name, which may be followed by a slash and a part. */
const struct health_daemon *alert_daemon(const struct alert *a, struct health *h)
{
	const struct bytes subject = bytes_of(health_say(h, "%s/", a->subject));

	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		if (bytes_starts(subject, bytes_of(health_say(h, "%s/", health_name(h, d)))))
			return d;
	}
	return NULL;
}

bool alert_is_found_itself(const struct alert *a)
{
	struct alert named;

	if (a->found == NULL)
		return false;
	named = alert_named(a->found->kind, a->found->subject);
	return strcmp(named.kind, a->kind) == 0 && strcmp(named.subject, a->subject) == 0;
}

/* A daemon that is down reports no problems, and a host that is silent or applies a change replaces some. */
static bool was_alert_checked(const struct alert *a, struct health *h)
{
	const struct health_daemon *d = alert_daemon(a, h);

	if (d != NULL && d->life != HEALTH_UP && !d->is_cyrus)
		return false;
	if (d != NULL && d->host != NULL && d->host->symptoms != NULL)
		return false;
	return !alert_view_is_blind(h) && !health_outage_is_unchecked(h, a->host);
}

static unsigned rounds_to_end(const struct alert *a)
{
	return ROUNDS_TO_END << (a->announced != HEALTH_OK ? a->relapses : 0);
}

/* A host may be recovering when its loss is announced. The text must then still be that of the loss. */
static void describe_alert(struct alert *a, struct health *h)
{
	if (!alert_is_found_itself(a))
		return;
	SET_ALERT_TEXT(a->text, a->found->text);
	a->is_of_daemon = alert_daemon(a, h) != NULL;
}

/* The counts stop at their limits, so a lasting problem changes nothing. */
static void count_presence(struct alert *a, struct health *h, int64_t now_s)
{
	if (a->seen == ROUNDS_TO_BEGIN && a->missed == 0)
		return;
	if (a->seen == 0 && a->unsent == 0)
		a->since_s = now_s;
	if (a->announced == HEALTH_OK)
		describe_alert(a, h);
	a->seen = MIN(a->seen + 1, ROUNDS_TO_BEGIN);
	a->missed = 0;
	raise_version(&a->version, now_s);
}

static void count_absence(struct alert *a, int64_t now_s)
{
	if (a->missed >= rounds_to_end(a))
		return;
	if (a->missed++ == 0)
		a->until_s = now_s;
	if (a->announced == HEALTH_OK && a->missed == rounds_to_end(a))
		a->seen = 0;
	raise_version(&a->version, now_s);
}

static bool is_alert_due(const struct alert *a, unsigned rounds)
{
	if (a->found == NULL)
		return a->announced != HEALTH_OK && a->missed >= rounds_to_end(a);
	return a->found->severity > a->announced && a->seen >= rounds;
}

static void announce_alert(struct alert *a, struct health *h, int64_t now_s, unsigned recipients)
{
	if (a->announced == HEALTH_OK)
		a->relapses = now_s - a->announced_s < RELAPSE_WITHIN_S ? MIN(a->relapses + 1, MAX_RELAPSES) : 0;
	describe_alert(a, h);
	if (a->found == NULL)
		a->seen = 0;
	a->announced = a->found != NULL ? a->found->severity : HEALTH_OK;
	a->announced_s = now_s;
	a->unsent = recipients;
	a->is_news = true;
	raise_version(&a->news_version, now_s);
}

/* The entry that counts P, which is added if necessary; NULL if the list is full. A problem that was announced
 * separately keeps its own entry, which would otherwise end too early. */
static struct alert *alert_for_problem(struct alert_list *l, struct health *h, const struct health_problem *p)
{
	const struct alert named = alert_named(p->kind, p->subject);
	struct alert *own = find_same_alert(l, &named);

	for (size_t i = 0; (own == NULL || own->announced == HEALTH_OK) && i < l->count; i++) {
		if (l->at[i].seen > 0 && health_outage_includes(h, l->at[i].host, p))
			return &l->at[i];
	}
	if (own == NULL && l->count < (p->severity == HEALTH_CRITICAL ? MAX_ALERTS : MAX_ALERTS_WITH_WARNINGS))
		own = append_alert(l, named);
	if (own != NULL)
		own->host = health_outage_begun_by(h, p);
	return own;
}

void alert_list_observe(struct alert_list *l, struct health *h, int64_t now_s, int64_t delay_s, unsigned recipients)
{
	bool is_due = false, is_too_soon = false;

	for (size_t i = 0; i < l->count; i++)
		l->at[i].found = NULL;
	HEALTH_EACH (p, h->problems, h->problem_count) {
		struct alert *a = p->severity >= HEALTH_WARNING ? alert_for_problem(l, h, p) : NULL;

		if (a != NULL && a->found == NULL)
			a->found = p;
	}
	for (size_t i = 0; i < l->count; i++) {
		struct alert *a = &l->at[i];

		a->is_news = false;
		if (a->found != NULL)
			count_presence(a, h, now_s);
		else if (a->seen > 0 && was_alert_checked(a, h))
			count_absence(a, now_s);
		is_due = is_due || is_alert_due(a, ROUNDS_TO_BEGIN);
		is_too_soon = is_too_soon || llabs(now_s - a->announced_s) < delay_s;
	}
	for (size_t i = 0; is_due && !is_too_soon && i < l->count; i++) {
		if (is_alert_due(&l->at[i], ROUNDS_TO_JOIN))
			announce_alert(&l->at[i], h, now_s, recipients);
	}
}

unsigned alert_list_unsent(const struct alert_list *l)
{
	unsigned recipients = 0;

	for (size_t i = 0; i < l->count; i++)
		recipients |= l->at[i].unsent;
	return recipients;
}

void alert_list_mark_sent(struct alert_list *l, unsigned recipients, int64_t now_s)
{
	for (size_t i = 0; i < l->count; i++) {
		if ((l->at[i].unsent & recipients) != 0)
			raise_version(&l->at[i].news_version, now_s);
		l->at[i].unsent &= ~recipients;
	}
}

void alert_list_json(const struct alert_list *l, struct buffer *to)
{
	buffer_add_u8(to, '[');
	for (size_t i = 0; i < l->count; i++) {
		const struct alert *a = &l->at[i];

		json_sep(to);
		buffer_add_u8(to, '{');
		json_key_string(to, "kind", bytes_of(a->kind));
		json_key_string(to, "subject", bytes_of(a->subject));
		json_key_string(to, "text", bytes_of(a->text));
		json_key_u64(to, "since", (uint64_t)a->since_s);
		json_key_u64(to, "until", (uint64_t)a->until_s);
		json_key_u64(to, "announced", a->announced);
		json_key_u64(to, "seen", a->seen);
		json_key_u64(to, "missed", a->missed);
		json_key_u64(to, "relapses", a->relapses);
		json_key_u64(to, "unsent", a->unsent);
		json_key_u64(to, "announced_at", (uint64_t)a->announced_s);
		if (a->host != 0)
			json_key_u64(to, "host", (uint64_t)a->host);
		if (a->is_of_daemon)
			json_key_bool(to, "daemon", true);
		json_key_u64(to, "news_version", (uint64_t)a->news_version);
		json_key_u64(to, "version", (uint64_t)a->version);
		buffer_add_u8(to, '}');
	}
	buffer_add_u8(to, ']');
}

static struct alert read_alert(const json_t *j)
{
	struct alert a = alert_named(json_get_text(j, "kind"), json_get_text(j, "subject"));

	SET_ALERT_TEXT(a.text, json_get_text(j, "text"));
	a.since_s = health_number(j, "since");
	a.until_s = health_number(j, "until");
	a.announced = (enum health_severity)MIN(health_number(j, "announced"), HEALTH_CRITICAL);
	a.seen = (unsigned)MIN(health_number(j, "seen"), ROUNDS_TO_BEGIN);
	a.missed = (unsigned)health_number(j, "missed");
	a.relapses = (unsigned)MIN(health_number(j, "relapses"), MAX_RELAPSES);
	a.unsent = (unsigned)health_number(j, "unsent");
	a.announced_s = health_number(j, "announced_at");
	a.host = health_number(j, "host");
	a.is_of_daemon = json_get_flag(j, "daemon");
	a.news_version = health_number(j, "news_version");
	a.version = health_number(j, "version");
	return a;
}

/* An old copy of an entry that was dropped too early would announce the end again, so a long list keeps it a while. */
static bool is_alert_expired(const struct alert_list *l, const struct alert *a, int64_t now_s)
{
	return a->seen == 0 &&
	       now_s - a->version > (l->count > LONG_ALERT_LIST ? ENDED_KEPT_IN_LONG_LIST_S : ENDED_KEPT_S);
}

void alert_list_merge(struct alert_list *l, const json_t *other, int64_t now_s)
{
	for (size_t i = 0; i < MIN(json_array_size(other), MAX_ALERTS); i++) {
		const struct alert a = read_alert(json_array_get(other, i));
		struct alert *own = find_same_alert(l, &a);

		if (own == NULL && l->count < MAX_ALERTS)
			(void)append_alert(l, a);
		else if (own != NULL && (a.news_version != own->news_version ? a.news_version > own->news_version
		                                                             : a.version > own->version))
			*own = a;
	}
	for (size_t i = l->count; i-- > 0;) {
		if (is_alert_expired(l, &l->at[i], now_s))
			l->at[i] = l->at[--l->count];
	}
}

bool alert_list_is_known_to(const struct alert_list *l, const json_t *other)
{
	struct alert_list known = { 0 };
	bool has_all = true;

	alert_list_merge(&known, other, 0);
	for (size_t i = 0; has_all && i < l->count; i++) {
		const struct alert *own = &l->at[i], *a = find_same_alert(&known, own);

		has_all = (own->announced == HEALTH_OK && own->unsent == 0) ||
		          (a != NULL && a->news_version >= own->news_version);
	}
	free(known.at);
	return has_all;
}
