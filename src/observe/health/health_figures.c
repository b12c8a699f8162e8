/* health_figures.c - sums over partitions, daemons and time. */
#include "health_figures.h"

#include <strings.h>

#define MAX_REQUESTS (INT64_C(1) << 50)

const json_t *health_peer(const json_t *page, const char *name)
{
	return json_object_get(json_object_get(page, "peers"), name);
}

int64_t health_lag(const struct health_server *s, const struct health_daemon *m)
{
	json_t *master = s->serving != NULL ? s->serving->page : NULL, *page;
	json_t *partitions = json_object_get(master, "partitions");
	const char *name;
	uint64_t sum = 0;

	if (!json_get_flag(health_peer(master, m->name), "connected"))
		return -1;
	json_object_foreach (partitions, name, page)
		sum += (uint64_t)health_number(health_peer(page, m->name), "lag");
	return partitions != NULL ? (int64_t)sum : health_number(health_peer(master, m->name), "lag");
}

int64_t health_sessions(const struct health_daemon *d)
{
	return health_number(d->page, "imap_sessions") + health_number(d->page, "pop3_sessions") +
	       health_number(d->page, "managesieve_sessions");
}

int64_t health_waiting(const struct health *h)
{
	int64_t sum = 0;

	HEALTH_EACH (f, h->frontends, h->frontend_count)
		sum += health_number(f->page, "waiting_deliveries");
	return sum;
}

int health_free_percent(const json_t *disk)
{
	int64_t size = health_number(disk, "size"), left = health_number(disk, "free");

	return left >= size ? 100 : (int)(left * 100 / size);
}

const json_t *health_fullest_disk(const struct health_daemon *d)
{
	json_t *fullest = NULL, *disk;
	size_t i;

	json_array_foreach (json_object_get(d->page, "disks"), i, disk) {
		if (fullest == NULL || health_free_percent(disk) < health_free_percent(fullest))
			fullest = disk;
	}
	return fullest;
}

bool health_certificate_is_valid(int64_t not_before, int64_t not_after, int64_t now)
{
	return now >= not_before && now < not_after;
}

struct health_certificate health_certificate(const struct health_daemon *d)
{
	const json_t *c = json_object_get(d->page, "certificate");
	int64_t now = health_number(d->page, "time") - d->ahead_s, end = health_number(c, "not_after");
	bool is_known = end > 0 && now > 0;
	bool is_invalid = is_known && !health_certificate_is_valid(health_number(c, "not_before"), end, now);

	return (struct health_certificate){ .is_known = is_known,
		                            .is_invalid = is_invalid,
		                            .locks_out = is_invalid && json_get_flag(c, "needed"),
		                            .ends_soon = is_known && end - now < HEALTH_CERTIFICATE_SOON_S,
		                            .left_s = end - now };
}

enum health_life health_reach(const struct health_daemon *frontend, const struct health_server *s, const char **why_r)
{
	const json_t *said = json_object_get(json_object_get(frontend->page, "reaches"), s->name);
	const json_t *ok = json_object_get(said, "ok");

	*why_r = json_get_text(said, "why");
	return json_is_true(ok) ? HEALTH_UP : json_is_false(ok) ? HEALTH_DOWN : HEALTH_UNKNOWN;
}

void health_add_requests(struct health_requests *sum, const json_t *row)
{
	if (sum->total > MAX_REQUESTS)
		return;
	sum->served += health_number(row, "served");
	sum->late += health_number(row, "late");
	sum->failed += health_number(row, "failed");
	sum->unanswered += health_number(row, "unanswered");
	sum->total = sum->served + sum->late + sum->failed + sum->unanswered;
}

struct health_requests health_requests(const struct health *h, const struct health_server *s)
{
	struct health_requests sum = { 0 };
	const json_t *row;
	size_t i;

	HEALTH_EACH (f, h->frontends, h->frontend_count) {
		json_array_foreach (json_object_get(f->page, "outcomes"), i, row) {
			if (s == NULL || strcasecmp(json_get_text(row, "server"), s->name) == 0)
				health_add_requests(&sum, row);
		}
	}
	return sum;
}

struct health_series health_series(const struct health_daemon *daemons, size_t count, const char *name)
{
	struct health_series s = { 0 };

	HEALTH_EACH (d, daemons, count) {
		const json_t *samples = json_object_get(json_object_get(d->page, "history"), name);
		size_t n = json_array_size(samples), age = 0;

		for (; age < n && age < HEALTH_SAMPLES; age++)
			s.at[age] += (double)health_count(json_array_get(samples, n - 1 - age));
		if (age > s.count)
			s.count = age;
	}
	for (size_t age = 0; age < 60 / HEALTH_STEP_S; age++)
		s.minute += s.at[age];
	return s;
}

struct health_series health_latency_ms(const struct health_daemon *daemons, size_t count)
{
	struct health_series s = health_series(daemons, count, "time_us"),
			     timed = health_series(daemons, count, "timed");

	for (size_t age = 0; age < s.count; age++)
		s.at[age] = timed.at[age] > 0 ? s.at[age] / timed.at[age] / 1000 : 0;
	s.minute = timed.minute > 0 ? s.minute / timed.minute / 1000 : 0;
	return s;
}

double health_peak(const struct health_series *s)
{
	double peak = 0;

	for (size_t age = 0; age < s->count; age++)
		peak = s->at[age] > peak ? s->at[age] : peak;
	return peak;
}

const struct health_daemon *health_entrances(const struct health *h, size_t *count_r)
{
	*count_r = h->frontend_count > 0 ? h->frontend_count : h->daemon_count;
	return h->frontend_count > 0 ? h->frontends : h->daemons;
}

const json_t *health_filling_page(const json_t *page)
{
	const json_t *found = json_get_flag(page, "filling") ? page : NULL;
	json_t *partitions = json_object_get(page, "partitions"), *one;
	const char *name;

	json_object_foreach (partitions, name, one) {
		if (json_get_flag(one, "filling") && json_object_get(json_object_get(found, "copy"), "failure") == NULL)
			found = one;
	}
	return found;
}

bool health_holds_new_mail(const json_t *master, const char *member)
{
	json_t *partitions = json_object_get(master, "partitions"), *one;
	bool holds = json_get_flag(health_peer(master, member), "holds_new_mail");
	const char *name;

	json_object_foreach (partitions, name, one)
		holds = holds && json_get_flag(health_peer(one, member), "holds_new_mail");
	return holds;
}
