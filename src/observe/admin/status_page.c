/* status_page.c - from top to bottom: the verdict, further problems, traffic, hosts, and a card for each server, for
 * the frontends and for the mupdate server, the worst first. */
#include "status_page.h"

#include <string.h>

#include "health_hosts.h"
#include "health_report.h"
#include "health_words.h"
#include "page_parts.h"
#include "utc.h"
#include "health_archive.h"

static const char *figure(struct health *h, double n)
{
	return health_say(h, "%.0f", n);
}

static const char *counted(struct health *h, size_t n, const char *noun)
{
	return health_say(h, "%zu %s%s", n, noun, n == 1 ? "" : "s");
}

static void write_head(struct health *h, int64_t now_s, struct buffer *to)
{
	const char *self = "";
	char now[UTC_TEXT];

	HEALTH_EACH (d, h->daemons, h->daemon_count)
		self = d->is_self ? d->name : self;
	utc_text(now_s, "%H:%M:%S UTC", now);
	page_add(to,
	         "<!doctype html><html lang=en><head><meta charset=utf-8><title>%s - Roost</title>"
	         "<meta name=viewport content='width=device-width,initial-scale=1'>"
	         "<link rel=stylesheet href=status.css><link rel=icon href='data:,'>"
	         "<script defer src=status.js></script>"
	         "<noscript><meta http-equiv=refresh content=10></noscript></head>\n"
	         "<body><div id=lost role=alert hidden></div><main><header><b>Roost</b>"
	         "<span>seen from <span id=self>%s</span> at <time>%s</time></span></header>\n",
	         health_report_title(h).text, self, now);
}

static void write_problem_details(struct health *h, const struct health_problem *p, struct buffer *to)
{
	page_add(to, "<p>");
	page_prose(to, h, p->text);
	page_add(to, "</p><p><b>Next:</b> ");
	page_prose(to, h, p->advice);
	page_add(to, "</p><p>In the manual: %s</p>", problem_page(p->kind).text);
}

static void write_verdict(struct health *h, struct buffer *to)
{
	bool is_well = h->severity < HEALTH_WARNING;
	enum health_severity severity = is_well && h->unchecked == NULL ? HEALTH_OK : h->severity;
	const char *served = health_served_text(h, NULL), *address = health_address_text(h);

	page_add(to, "<section class='verdict %s'>", health_severity_name(severity));
	page_mark(to, severity);
	page_add(to, "<div><h1>%s</h1>", health_report_title(h).text);
	if (!is_well)
		page_add(to, "<p><b>%s</b></p>", problem_effect_sentence(h->effects).text);
	if (severity == HEALTH_OK)
		page_add(to, "<p>%s and %s. Nothing to do.</p>", counted(h, h->server_count, "server"),
		         counted(h, h->frontend_count, "frontend"));
	else if (!is_well)
		write_problem_details(h, &h->problems[0], to);
	if (served[0] != '\0')
		page_add(to, "<p>%s</p>", served);
	if (address[0] != '\0')
		page_add(to, "<p>%s</p>", address);
	page_add(to, "</div></section>\n<ul class=problems>");
	for (size_t i = is_well ? 0 : 1; i < h->problem_count; i++) {
		if (h->problems[i].repeats && !health_is_effect(&h->problems[i]))
			continue;
		page_add(to, "<li>");
		page_mark(to, h->problems[i].severity);
		page_add(to, "<div><b>%s</b>", problem_title(h->problems[i].kind, h->problems[i].subject).text);
		write_problem_details(h, &h->problems[i], to);
		page_add(to, "</div></li>");
	}
	page_add(to, "</ul>\n");
}

static void write_tile(const char *title, const char *value, const struct health_series *s, const char *note,
                       struct buffer *to)
{
	page_add(to, "<div><h2>%s</h2><b>%s</b>", title, value);
	page_graph(to, s);
	page_add(to, "<p>%s</p></div>", note);
}

static void write_traffic(struct health *h, struct buffer *to)
{
	size_t n;
	const struct health_daemon *at = health_entrances(h, &n);
	struct health_series s = health_series(at, n, "sessions");
	const char *span = health_duration(h, (int64_t)s.count * HEALTH_STEP_S);
	double sessions = 0;

	HEALTH_EACH (d, at, n)
		sessions += (double)health_sessions(d);
	page_add(to, "<section class=tiles>");
	write_tile("Sessions", figure(h, sessions), &s, health_say(h, "last %s, peak %.0f", span, health_peak(&s)), to);
	s = health_series(at, n, "delivered");
	write_tile("Deliveries a minute", s.count > 0 ? figure(h, s.minute) : "-", &s,
	           health_say(h, "last %s, peak %.0f", span, health_peak(&s) * 60 / HEALTH_STEP_S), to);
	s = health_latency_ms(at, n);
	write_tile("Time to deliver", health_latency_text(h, s.minute), &s,
	           health_peak(&s) > 0
	                   ? health_say(h, "last %s, peak %s", span, health_latency_text(h, health_peak(&s)))
	                   : "no deliveries",
	           to);
	s = health_series(at, n, "deferred");
	write_tile("Deferred a minute", s.count > 0 ? figure(h, s.minute) : "-", &s,
	           health_say(h, "%lld waiting, %.0f refused", (long long)health_waiting(h),
	                      health_series(at, n, "refused").minute),
	           to);
	page_add(to, "</section>\n");
}

/* On a phone there are no columns, and a cell shows its LABEL. */
static void write_cell(const char *label, const char *text, bool is_bad, struct buffer *to)
{
	page_add(to, "<td data-label='%s'%s>%s</td>", label, is_bad ? " class=bad" : "", text);
}

static const char *last_contact(struct health *h, const struct health_daemon *d)
{
	if (d->life == HEALTH_UP)
		return d->page != NULL ? "now" : "no status";
	return d->lost_s > 0 ? health_say(h, "%s ago", health_duration(h, d->lost_s)) : "";
}

static void write_daemon(struct health *h, const struct health_server *s, const struct health_daemon *d,
                         struct buffer *to)
{
	struct health_certificate c = health_certificate(d);
	int64_t lag = s != NULL ? health_lag(s, d) : -1;
	bool has_sessions = d->page != NULL && d->role != HEALTH_MUPDATE;

	page_add(to, "<tr class=%s><th scope=row>", health_severity_name(d->severity));
	page_mark(to, d->life == HEALTH_UP || d->severity > HEALTH_OK ? d->severity : HEALTH_NOTICE);
	if (d->admin[0] != '\0' && !d->is_self)
		page_add(to, "<a href='http://%s/'>%s</a>", d->admin, d->name);
	else
		page_add(to, "%s", d->name);
	page_add(to, "</th><td class=state><span>%s</span></td>", health_state(s, d));
	write_cell("Lag", lag < 0 ? "" : figure(h, (double)lag), false, to);
	write_cell("Last contact", last_contact(h, d), d->life == HEALTH_DOWN, to);
	write_cell("Sessions", has_sessions ? figure(h, (double)health_sessions(d)) : "", false, to);
	write_cell("Free disk", health_disk_text(h, health_fullest_disk(d)), false, to);
	write_cell("Certificate", health_certificate_text(h, d), c.is_invalid || c.ends_soon, to);
	write_cell("Version", health_version(h, d), false, to);
	page_add(to, "</tr>\n");
}

static void write_daemons(struct health *h, const struct health_server *s, const struct health_daemon *daemons,
                          size_t count, struct buffer *to)
{
	if (count == 0)
		return;
	page_add(to,
	         "<table><thead><tr><th>Name<th>State<th>%s<th>Last contact<th>%s<th>Free disk"
	         "<th>Certificate<th>Version</thead><tbody>",
	         s != NULL ? "Lag" : "", daemons == h->mupdate ? "" : "Sessions");
	HEALTH_EACH (d, daemons, count)
		write_daemon(h, s, d, to);
	page_add(to, "</tbody></table>");
}

static void begin_card(struct health *h, const char *title, enum health_severity severity,
                       const struct health_daemon *daemons, size_t count, struct buffer *to)
{
	const struct health_series s = health_series(daemons, count, "delivered");

	page_add(to, "<section class='card %s'><div class=about><h2>%s</h2>", health_severity_name(severity), title);
	if (s.count > 0) {
		page_graph(to, &s);
		page_add(to, "<p>%s/min", figure(h, s.minute));
		if (s.minute > 0)
			page_add(to, ", %s", health_latency_text(h, health_latency_ms(daemons, count).minute));
		page_add(to, "</p>");
	}
	page_add(to, "</div><div>");
}

static void write_reach(struct health *h, const struct health_server *s, struct buffer *to)
{
	const char *names[] = { [HEALTH_UNKNOWN] = "", [HEALTH_UP] = "", [HEALTH_DOWN] = "" }, *why;

	HEALTH_EACH (f, h->frontends, h->frontend_count) {
		enum health_life reach = health_reach(f, s, &why);

		names[reach] = health_join(h, names[reach], f->name);
	}
	if (names[HEALTH_DOWN][0] != '\0')
		page_add(to, "<span class='bad critical'>Not reached by %s</span>", names[HEALTH_DOWN]);
	if (names[HEALTH_UP][0] != '\0')
		page_add(to, "<span>Reached by %s</span>", names[HEALTH_UP]);
	if (names[HEALTH_UNKNOWN][0] != '\0')
		page_add(to, "<span>No report from %s</span>", names[HEALTH_UNKNOWN]);
}

static void write_server(struct health *h, const struct health_server *s, struct buffer *to)
{
	const char *failover = health_failover_text(h, s), *archived = health_archive_text(h, s);
	const char *served = health_served_text(h, s);

	begin_card(h, s->name, s->severity, s->members, s->count, to);
	write_daemons(h, s, s->members, s->count, to);
	page_add(to, "<p class=notes>");
	if (s->is_cyrus)
		page_add(to, "<span>Cyrus server</span>");
	else if (s->count < 2)
		page_add(to, "<span>%s</span>", s->count == 1 ? "One member: no second copy" : "No member has joined");
	if (s->serving != NULL && strcmp(json_get_text(s->serving->page, "sync_mode"), "async") == 0)
		page_add(to, "<span>Asynchronous</span>");
	if (archived[0] != '\0')
		page_add(to, "<span>Has %s</span>", archived);
	if (served[0] != '\0')
		page_add(to, "<span>%s</span>", served);
	write_reach(h, s, to);
	if (failover[0] != '\0')
		page_add(to, "<span>Last failover %s</span>", failover);
	page_add(to, "</p></div></section>\n");
}

/* Only if SEVERITY is that of the worst of them. */
static void write_group(struct health *h, const char *title, enum health_severity severity,
                        const struct health_daemon *daemons, size_t count, struct buffer *to)
{
	enum health_severity worst = HEALTH_OK;

	HEALTH_EACH (d, daemons, count)
		worst = d->severity > worst ? d->severity : worst;
	if (count == 0 || worst != severity)
		return;
	begin_card(h, title, severity, daemons, count, to);
	write_daemons(h, NULL, daemons, count, to);
	page_add(to, "</div></section>\n");
}

static void write_cards(struct health *h, enum health_severity severity, struct buffer *to)
{
	HEALTH_EACH (s, h->servers, h->server_count) {
		if (s->severity == severity)
			write_server(h, s, to);
	}
	write_group(h, "Frontends", severity, h->frontends, h->frontend_count, to);
	write_group(h, "Directory", severity, h->mupdate, 1, to);
}

static void write_hosts(struct health *h, struct buffer *to)
{
	enum health_severity worst = HEALTH_OK;

	if (h->host_count == 0)
		return;
	HEALTH_EACH (host, h->hosts, h->host_count)
		worst = host->severity > worst ? host->severity : worst;
	begin_card(h, "Hosts", worst, h->daemons, 0, to);
	page_add(to, "<table class=hosts><thead><tr><th>Name<th>State<th>Roles</thead><tbody>");
	HEALTH_EACH (host, h->hosts, h->host_count) {
		page_add(to, "<tr class=%s><th scope=row>", health_severity_name(host->severity));
		page_mark(to,
		          host->state == HEALTH_HOST_UP || host->severity > HEALTH_OK ? host->severity : HEALTH_NOTICE);
		page_add(to, "%s</th><td class=state><span>%s</span></td>", host->name, health_host_state_text(host));
		write_cell("Roles", health_host_roles(h, host), false, to);
		page_add(to, "</tr>\n");
	}
	page_add(to, "</tbody></table></div></section>\n");
}

void status_page_write(struct health *h, int64_t now_s, struct buffer *to)
{
	write_head(h, now_s, to);
	write_verdict(h, to);
	write_traffic(h, to);
	write_hosts(h, to);
	for (int severity = HEALTH_CRITICAL; severity >= HEALTH_OK; severity--)
		write_cards(h, (enum health_severity)severity, to);
	page_add(to, "<footer><a href=health.json>health.json</a><a href=status.json>status.json</a>"
	             "<a href=metrics>metrics</a></footer></main></body></html>\n");
}
