/* cmd_archive.c - `roost archive status`: what each member reports about the archive. */
#include "command.h"
#include "health_archive.h"
#include "health_report.h"
#include "health_words.h"
#include "murder_health.h"

static const struct table_column archive_columns[] = {
	{ .key = "server", .heading = "SERVER", .width = -12 },
	{ .key = "member", .heading = "MEMBER", .width = -13 },
	{ .key = "state", .heading = "STATE", .width = -9 },
	{ .key = "objects", .heading = "OBJECTS", .width = 8 },
	{ .heading = "MAIL", .width = 8 },
	{ .heading = "STORED", .width = 8 },
	{ .heading = "UNUSED", .width = 8 },
	{ .key = "url", .heading = "URL", .has_gap = true },
	{ .key = "mail_bytes" },
	{ .key = "stored_bytes" },
	{ .key = "unused_bytes" },
	{ .key = "damaged" },
	{ .key = "problem" },
	{ .key = "present_age_s" },
	{ .key = "verified_age_s" },
	{ 0 },
};

static const char *archive_state_name(const struct health_daemon *m, const struct health_archive *a)
{
	if (!a->is_used)
		return json_object_get(m->page, "applied") == NULL ? "unknown" : "off";
	if (a->damaged > 0)
		return "damaged";
	if (a->problem[0] != '\0')
		return "failing";
	if (a->is_recalling)
		return a->mail_bytes > 0 ? "recalling" : "recalled";
	return a->is_checking ? "checking" : "ok";
}

static struct cell age_cell(int64_t age_s)
{
	return age_s < 0 ? cell_str(NULL) : cell_number((uint64_t)age_s);
}

static void print_archive_row(struct health *h, const struct health_daemon *m, struct printer *out)
{
	const struct health_archive a = health_archive(m);
	const size_t always_known = 3;
	struct cell cells[] = {
		cell_str(m->server),
		cell_str(m->name),
		cell_str(archive_state_name(m, &a)),
		cell_number((uint64_t)a.objects),
		cell_str(health_size_text(h, a.mail_bytes)),
		cell_str(health_size_text(h, a.bytes)),
		cell_str(health_size_text(h, a.unused_bytes)),
		cell_optional(bytes_of(a.url)),
		cell_number((uint64_t)a.mail_bytes),
		cell_number((uint64_t)a.bytes),
		cell_number((uint64_t)a.unused_bytes),
		cell_number((uint64_t)a.damaged),
		cell_optional(bytes_of(a.problem)),
		age_cell(a.present_age_s),
		age_cell(a.verified_age_s),
	};
	const size_t count = sizeof(cells) / sizeof(cells[0]);

	for (size_t i = always_known; !a.is_used && i < count; i++)
		cells[i] = cell_str(NULL);
	printer_row(out, cells, count);
}

static bool is_archive_problem(const struct health_problem *p)
{
	return bytes_starts(bytes_of(p->kind), BYTES_LIT("archive_"));
}

/* The worst problem comes first, and takes precedence over members whose state is unknown. */
static int archive_check_status(const struct health *h, bool is_known)
{
	HEALTH_EACH (p, h->problems, h->problem_count) {
		if (is_archive_problem(p) && p->severity >= HEALTH_WARNING)
			return murder_health_check_status(p->severity);
	}
	HEALTH_EACH (m, h->daemons, h->daemon_count) {
		if (m->role == HEALTH_MEMBER && !m->is_cyrus && json_object_get(m->page, "applied") == NULL)
			is_known = false;
	}
	return is_known ? CHECK_OK : CHECK_UNKNOWN;
}

static int run_archive_status(const struct args *a)
{
	struct buffer notes = { 0 };
	struct health h;
	struct fault why;
	const enum murder_health_result seen = args_has(a, "--no-retry")
	                                               ? murder_health_without_retry(a->config, &h, &why)
	                                               : murder_health(a->config, NULL, &h, &why);
	int status = seen == MURDER_SEEN ? 0 : command_failed(&why);

	if (seen == MURDER_UNSEEN)
		return args_has(a, "--check") ? CHECK_UNKNOWN : status;
	printer_list(a->out, "members", archive_columns);
	HEALTH_EACH (m, h.daemons, h.daemon_count) {
		if (m->role == HEALTH_MEMBER && !m->is_cyrus)
			print_archive_row(&h, m, a->out);
	}
	HEALTH_EACH (s, h.servers, h.server_count) {
		if (health_archive(s->serving).mail_bytes > 0)
			buffer_addf(&notes, "%s: %s\n", s->name, health_archive_text(&h, s));
	}
	HEALTH_EACH (p, h.problems, h.problem_count) {
		if (is_archive_problem(p))
			health_report_problem(p, SIZE_MAX, &notes);
	}
	if (notes.n > 0)
		printer_text(a->out, "\n%.*s", BYTES_FMT(buffer_bytes(&notes)));
	buffer_fini(&notes);
	if (args_has(a, "--check"))
		status = archive_check_status(&h, seen == MURDER_SEEN);
	health_fini(&h);
	return status;
}

/* clang-format off */
const struct cli_command roost_archive = {
	.name = "archive",
	.summary = "Manage the archive for old mail",
	.description = "With `archive_url`, the servers move old mail to an S3 bucket or to a directory. `roost compact` "
	               "archives immediately, and `roost verify` checks the archive.",
	.example = "roost archive status",
	.manual = "archive.md",
};

const struct cli_command roost_archive_status = {
	.name = "archive status",
	.summary = "Show how much mail is archived, and any problems",
	.description = "MAIL is the size of the archived messages, STORED the size of their objects, and UNUSED the part "
	               "of it that is waiting to be deleted. A member is in one of these states:\n\n"
	               "- `ok`: It has checked all new objects.\n"
	               "- `checking`: It is checking objects, or copying them to its own directory.\n"
	               "- `failing`, `damaged`: The cause is printed below the table.\n"
	               "- `recalling`, `recalled`: Archiving was stopped by `roost archive recall`.\n"
	               "- `off`: It has no `archive_url`.\n"
	               "- `unknown`: It does not respond on `admin_listen`.",
	.example = "roost archive status",
	.options = OPTIONS(OPTION_JSON, OPTION_HEALTH_CHECK, OPTION_NO_RETRY, OPTION_CLUSTER),
	.config = INSTALLED_VIEW,
	.effect = COMMAND_SHOWS,
	.run_with_status = run_archive_status,
};
/* clang-format on */
