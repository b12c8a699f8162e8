/* top_screen.c - the status page in characters: problems, traffic, and a line for each daemon, the worst first. */
#include "top_screen.h"

#include "health_figures.h"
#include "health_report.h"
#include "health_words.h"
#include "terminal.h"

#define GRAPH_COLUMN 26
#define PROBLEMS_SHOWN 3 /* on a terminal: the table needs room, too */
#define DAEMON_LINE "%-2s%-13s %-13s %5s %5s %6s %7s %13s %9s%s\n"
#define VERSION_FROM_COLUMNS 88

static void set_colour(const struct top_style *style, enum health_severity severity, struct buffer *to)
{
	static const char *const codes[] = { "0", "36", "1;33", "1;31" };

	if (style->has_colour)
		buffer_addf(to, "\033[%sm", codes[severity]);
}

/* The screen is written to the terminal unfiltered, so the text that daemons report is escaped here, from START on. */
static void escape_from(const struct top_style *style, size_t start, struct buffer *to)
{
	struct buffer text = { 0 };

	if (!style->is_terminal)
		return;
	buffer_add(&text, bytes_from(buffer_bytes(to), start));
	to->n = start;
	terminal_escape(to, buffer_bytes(&text));
	buffer_fini(&text);
}

static void draw_problems(const struct health *h, const struct top_style *style, struct buffer *to)
{
	size_t shown = style->is_terminal && h->problem_count > PROBLEMS_SHOWN ? PROBLEMS_SHOWN : h->problem_count;

	health_report_verdict(h, to);
	HEALTH_EACH (p, h->problems, shown) {
		size_t start;

		set_colour(style, p->severity, to);
		start = to->n;
		health_report_in_list(p, style->columns, to);
		escape_from(style, start, to);
		set_colour(style, HEALTH_OK, to);
	}
	if (shown < h->problem_count)
		buffer_addf(to, "and %zu more: roost status\n", h->problem_count - shown);
}

static void draw_graph(const struct top_style *style, const char *title, const char *value,
                       const struct health_series *s, struct buffer *to)
{
	static const char *const blocks[] = { "▁", "▂", "▃", "▄", "▅", "▆", "▇", "█" };
	static const char *const plain[] = { "_", ".", ":", "-", "=", "+", "*", "#" };
	size_t room = style->columns > GRAPH_COLUMN ? style->columns - GRAPH_COLUMN : 0;
	double peak = health_peak(s);

	buffer_addf(to, "%-16s%8s  ", title, value);
	for (size_t age = s->count < room ? s->count : room; age-- > 0;)
		buffer_add_str(to, (style->has_utf8 ? blocks : plain)[peak > 0 ? (size_t)(s->at[age] / peak * 7) : 0]);
	buffer_add_u8(to, '\n');
}

static void draw_traffic(struct health *h, const struct top_style *style, struct buffer *to)
{
	size_t n;
	const struct health_daemon *at = health_entrances(h, &n);
	struct health_series s = health_series(at, n, "sessions");
	const char *served = health_served_text(h, NULL);
	long long sessions = 0;

	if (served[0] != '\0')
		buffer_addf(to, "%s\n", served);
	HEALTH_EACH (d, at, n)
		sessions += health_sessions(d);
	draw_graph(style, "sessions", health_say(h, "%lld", sessions), &s, to);
	s = health_series(at, n, "delivered");
	draw_graph(style, "deliveries/min", health_say(h, "%.0f", s.minute), &s, to);
	s = health_latency_ms(at, n);
	draw_graph(style, "time to deliver", health_latency_text(h, s.minute), &s, to);
	buffer_addf(to, "%lld waiting; in the last minute %.0f deferred, %.0f refused\n", (long long)health_waiting(h),
	            health_series(at, n, "deferred").minute, health_series(at, n, "refused").minute);
}

static void draw_daemon(struct health *h, const struct top_style *style, const struct health_server *s,
                        const struct health_daemon *d, struct buffer *to)
{
	static const char *const marks[] = { "", "i", "!", "X" };
	const struct health_series delivered = health_series(d, 1, "delivered");
	long long lag = s != NULL ? health_lag(s, d) : -1, sessions = health_sessions(d);
	size_t start;

	set_colour(style, d->severity, to);
	start = to->n;
	buffer_addf(to, DAEMON_LINE, marks[d->severity], health_name(h, d), health_state(s, d),
	            lag < 0 ? "-" : health_say(h, "%lld", lag),
	            d->page == NULL || d == h->mupdate ? "-" : health_say(h, "%lld", sessions),
	            delivered.count == 0 ? "-" : health_say(h, "%.0f", delivered.minute),
	            health_latency_text(h, health_latency_ms(d, 1).minute), health_disk_text(h, health_fullest_disk(d)),
	            health_certificate_text(h, d),
	            style->columns < VERSION_FROM_COLUMNS ? "" : health_say(h, " %s", health_version(h, d)));
	escape_from(style, start, to);
	set_colour(style, HEALTH_OK, to);
}

static void draw_server(struct health *h, const struct top_style *style, const struct health_server *s,
                        struct buffer *to)
{
	const char *failover = health_failover_text(h, s);
	size_t start = to->n;

	if (s->count == 0)
		buffer_addf(to, "  %-13s %s\n", s->name, s->is_cyrus ? "Cyrus" : "no members");
	escape_from(style, start, to);
	HEALTH_EACH (m, s->members, s->count)
		draw_daemon(h, style, s, m, to);
	start = to->n;
	if (failover[0] != '\0')
		buffer_addf(to, "    last failover %s\n", failover);
	escape_from(style, start, to);
}

void top_screen(struct health *h, const struct top_style *style, struct buffer *to)
{
	draw_problems(h, style, to);
	buffer_add_u8(to, '\n');
	draw_traffic(h, style, to);
	buffer_addf(to, "\n" DAEMON_LINE, "", "DAEMON", "STATE", "LAG", "SESS", "MAIL/M", "TIME", "FREE DISK", "CERT",
	            style->columns < VERSION_FROM_COLUMNS ? "" : " VERSION");
	for (int severity = HEALTH_CRITICAL; severity >= HEALTH_OK; severity--) {
		HEALTH_EACH (s, h->servers, h->server_count) {
			if ((int)s->severity == severity)
				draw_server(h, style, s, to);
		}
		HEALTH_EACH (d, h->daemons, h->daemon_count) {
			if (d->role != HEALTH_MEMBER && (int)d->severity == severity)
				draw_daemon(h, style, NULL, d, to);
		}
	}
}
