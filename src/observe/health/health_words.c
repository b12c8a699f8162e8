/* health_words.c - all text passes health_say(), so that no daemon's words can steer a terminal. */
#include "health_words.h"

#include <string.h>

#include "buffer.h"
#include "health_private.h"

#define TEXT_MAX 2000

const char *health_say(struct health *h, const char *fmt, ...)
{
	struct buffer b = { 0 };
	const char *text;
	va_list ap;
	size_t n;

	va_start(ap, fmt);
	buffer_vaddf(&b, fmt, ap);
	va_end(ap);
	for (n = 0; n < b.n && (n < TEXT_MAX || (b.p[n] & 0xc0) == 0x80); n++) {
		if (b.p[n] == 0xc2 && n + 1 < b.n && b.p[n + 1] < 0xa0) /* U+0080 to U+009F */
			b.p[n] = b.p[n + 1] = '?';
		else if (b.p[n] < ' ' || b.p[n] == 0x7f)
			b.p[n] = '?';
	}
	text = arena_str(&h->arena, bytes_make(b.p, n));
	buffer_fini(&b);
	return text;
}

const char *health_join(struct health *h, const char *list, const char *item)
{
	return list[0] == '\0' ? item : health_say(h, "%s, %s", list, item);
}

const char *health_join_names(struct health *h, const json_t *names, bool has_more)
{
	const size_t max_named = 5;
	const char *list = "";

	for (size_t i = 0; i < json_array_size(names) && i < max_named; i++) {
		if (json_is_string(json_array_get(names, i)))
			list = health_join(h, list, json_string_value(json_array_get(names, i)));
	}
	return has_more || json_array_size(names) > max_named ? health_say(h, "%s and others", list) : list;
}

const char *health_name(struct health *h, const struct health_daemon *d)
{
	HEALTH_EACH (other, h->daemons, h->daemon_count) {
		if (d->role == HEALTH_MEMBER && other != d && strcmp(other->name, d->name) == 0)
			return health_say(h, "%s/%s", d->server, d->name);
	}
	return d->name;
}

const char *health_host(struct health *h, const struct health_daemon *d)
{
	const char *port = strrchr(d->admin, ':');

	return port == NULL ? "its host" : health_say(h, "the host %.*s", (int)(port - d->admin), d->admin);
}

const char *health_severity_name(enum health_severity severity)
{
	static const char *const names[] = { "ok", "notice", "warning", "critical" };

	return names[severity];
}

const char *health_duration(struct health *h, int64_t seconds)
{
	long long s = seconds < 0 ? -seconds : seconds;

	if (s < 120)
		return health_say(h, "%lld s", s);
	if (s < 2 * 3600)
		return health_say(h, "%lld min", s / 60);
	return s < 48 * 3600 ? health_say(h, "%lld h", s / 3600) : health_say(h, "%lld days", s / (24 * 3600));
}

const char *health_down_text(struct health *h, const struct health_daemon *d)
{
	return d->lost_s > 0 ? health_say(h, "down for %s", health_duration(h, d->lost_s)) : "down";
}

const char *health_size_text(struct health *h, int64_t bytes)
{
	const char *unit = "kMGTP";
	double n = (double)bytes / 1000;

	for (; n >= 1000 && unit[1] != '\0'; unit++)
		n /= 1000;
	return bytes < 1000 ? health_say(h, "%d B", (int)bytes) : health_say(h, "%.*f %cB", n < 10, n, *unit);
}

const char *health_disk_text(struct health *h, const json_t *disk)
{
	const char *unit = "MGTP";
	double n = (double)health_number(disk, "free") / 1e6;

	for (; n >= 1000 && unit[1] != '\0'; unit++)
		n /= 1000;
	return disk == NULL ? "" : health_say(h, "%.*f %cB (%d%%)", n < 10, n, *unit, health_free_percent(disk));
}

const char *health_latency_text(struct health *h, double ms)
{
	return ms <= 0 ? "-" : ms < 1000 ? health_say(h, "%.*f ms", ms < 10, ms) : health_say(h, "%.1f s", ms / 1000);
}

const char *health_certificate_text(struct health *h, const struct health_daemon *d)
{
	struct health_certificate c = health_certificate(d);

	if (c.is_invalid)
		return c.left_s <= 0 ? "expired" : "not valid yet";
	if (c.is_known)
		return health_duration(h, c.left_s);
	return json_object_get(d->page, "version") != NULL ? "none" : "";
}

const char *health_version(struct health *h, const struct health_daemon *d)
{
	const char *version = json_get_text(d->page, "version");

	return d->page != NULL && version[0] == '\0' ? "older" : health_say(h, "%s", version);
}

static const char *member_state(const struct health_server *s, const struct health_daemon *m)
{
	if (m == s->serving)
		return "master";
	if (s->serving == NULL)
		return "waiting";
	if (m->is_remote)
		return "remote copy";
	return bytes_has_word(bytes_of(s->in_sync), bytes_of(m->name)) ? "in sync" : "behind";
}

const char *health_state(const struct health_server *s, const struct health_daemon *d)
{
	if (d->cyrus_life == HEALTH_DOWN)
		return "down";
	if (d->is_cyrus && s != NULL)
		return strcmp(s->master, d->name) == 0 ? "Cyrus master" : "Cyrus replica";
	if (d->life != HEALTH_UP)
		return d->life == HEALTH_DOWN ? "down" : "unknown";
	if (json_get_flag(d->page, "draining"))
		return "draining";
	if (s != NULL)
		return member_state(s, d);
	if (health_certificate(d).locks_out)
		return "locks out";
	return json_is_false(json_object_get(d->page, "ready")) ? "not ready" : "serving";
}

const char *health_failover_text(struct health *h, const struct health_server *s)
{
	const json_t *last = NULL;
	const char *why, *did;

	HEALTH_EACH (m, s->members, s->count) {
		const json_t *f = json_object_get(m->page, "last_failover");

		if (f != NULL && (last == NULL || m == s->serving))
			last = f;
	}
	if (last == NULL)
		return "";
	why = json_get_text(last, "why");
	did = json_get_flag(last, "unserved")   ? " did not serve its users"
	      : strcmp(why, "ended") == 0       ? "'s process ended"
	      : strcmp(why, "silent") == 0      ? " stopped answering"
	      : strcmp(why, "handed_over") == 0 ? " handed over in order"
	                                        : " was master";
	return health_say(h, "%s ago: %s%s, %s took over", health_duration(h, health_number(last, "ago_s")),
	                  json_get_text(last, "from"), did, json_get_text(last, "to"));
}

/* The share is rounded down, so that 100% means all. */
const char *health_served_text(struct health *h, const struct health_server *s)
{
	const struct health_requests r = health_requests(h, s);

	if (r.total == 0)
		return "";
	return health_say(h, "%g%% of %lld request%s served in time in the last minute",
	                  (double)(r.served * 1000 / r.total) / 10, (long long)r.total, r.total == 1 ? "" : "s");
}

const char *health_address_holder(const struct health_daemon *f)
{
	if (!json_get_flag(json_object_get(f->page, "service_address"), "held"))
		return NULL;
	return f->host != NULL ? f->host->name : f->name;
}

const char *health_address_text(struct health *h)
{
	const char *address = "", *holders = "", *unknown = "";

	HEALTH_EACH (f, h->frontends, h->frontend_count) {
		const json_t *report = json_object_get(f->page, "service_address");

		if (report == NULL)
			unknown = health_join(h, unknown, f->name);
		else
			address = json_get_text(report, "address");
		if (health_address_holder(f) != NULL)
			holders = health_join(h, holders, health_address_holder(f));
	}
	if (address[0] == '\0')
		return "";
	if (holders[0] != '\0')
		return health_say(h, "The service address %s is on %s", address, holders);
	if (unknown[0] != '\0')
		return health_say(h, "The service address %s is on no host, unless on that of %s", address, unknown);
	return health_say(h, "The service address %s is on no host", address);
}

bool health_restricts_backends(const struct health *h)
{
	return json_get_flag(json_object_get(h->mupdate->page, "restrict_backends"), "in_force");
}

const char *health_headline(const struct health *h)
{
	if (h->severity >= HEALTH_WARNING)
		return h->problems[0].text;
	return h->unchecked != NULL ? h->unchecked : "All is well";
}
