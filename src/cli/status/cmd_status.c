/* cmd_status.c - `roost status`: what the mupdate server knows, and what each daemon says of itself on admin_listen.
 */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "backup_record.h"
#include "command.h"
#include "drained.h"
#include "health_figures.h"
#include "health_hosts.h"
#include "health_report.h"
#include "health_words.h"
#include "murder_health.h"
#include "node_line.h"
#include "registry_remote.h"
#include "health_archive.h"
#include "status_path.h"

/* Without the mupdate server its last word on D is out of date. */
static bool is_shown_up(const struct health *h, const struct health_daemon *d)
{
	if (d->cyrus_life != HEALTH_UNKNOWN)
		return d->cyrus_life == HEALTH_UP;
	return h->mupdate->is_joined ? d->is_joined : d->life != HEALTH_DOWN;
}

/* Add D's addresses by the services' names, and what it says of itself. Returns TO. */
static json_t *with_details(json_t *to, const struct health_daemon *d)
{
	struct services at;

	if (!services_parse(bytes_of(d->at), &at))
		at = (struct services){ 0 };
	for (size_t i = 0; i < SERVICE_COUNT; i++) {
		if (node_shows(&at, d->role == HEALTH_MEMBER, (enum service)i))
			(void)json_object_set_new(to, service_name((enum service)i), json_string(at.at[i]));
	}
	(void)json_object_set_new(to, "status", d->page != NULL ? json_incref(d->page) : json_object());
	return to;
}

static const char *cyrus_state(const struct health_daemon *m, bool is_in_sync)
{
	if (m->cyrus_life != HEALTH_UP)
		return m->cyrus_life == HEALTH_DOWN ? "down" : "unknown";
	if (!m->is_sync_known)
		return "up";
	return is_in_sync ? "in-sync" : "behind";
}

static json_t *members_json(const struct health *h, const struct health_server *s)
{
	json_t *members = json_array(), *one;

	HEALTH_EACH (m, s->members, s->count) {
		const char *role = json_string_value(json_object_get(m->page, "role"));
		bool is_master = strcmp(s->master, m->name) == 0;
		bool is_in_sync = bytes_has_word(bytes_of(s->in_sync), bytes_of(m->name));

		if (!m->is_listed && !is_in_sync)
			continue;
		if (role == NULL)
			role = !m->is_cyrus ? "unknown" : is_master ? "master" : "replica";
		one = json_pack("{s:s, s:s, s:b, s:b, s:b, s:b}", "name", m->name, "role", role, "joins", !m->is_cyrus,
		                "up", is_shown_up(h, m), "named_master", is_master, "in_sync", is_in_sync);
		if (m->is_cyrus)
			(void)json_object_set_new(one, "state", json_string(cyrus_state(m, is_in_sync)));
		(void)json_array_append_new(members, with_details(one, m));
	}
	return members;
}

/* Whether a member serves as master; null: one is up that does not say what it does. */
static json_t *is_served(const json_t *members)
{
	bool is_known = true;
	size_t i;
	json_t *m;

	json_array_foreach (members, i, m) {
		const char *role = json_string_value(json_object_get(m, "role"));

		if (strcmp(role, "master") == 0)
			return json_true();
		is_known = is_known && (strcmp(role, "unknown") != 0 || !json_get_flag(m, "up"));
	}
	return is_known ? json_false() : json_null();
}

static json_t *requests_json(const struct health *h, const struct health_server *s)
{
	const struct health_requests r = health_requests(h, s);

	return json_pack("{s:I, s:I, s:I, s:I, s:I}", "total", (json_int_t)r.total, "served", (json_int_t)r.served,
	                 "late", (json_int_t)r.late, "failed", (json_int_t)r.failed, "unanswered",
	                 (json_int_t)r.unanswered);
}

static void add_lags_and_states(json_t *members);

static json_t *server_json(const struct health *h, const struct health_server *s)
{
	const struct health_archive archive = health_archive(s->serving);
	json_t *members = members_json(h, s);

	add_lags_and_states(members);
	return json_pack("{s:s, s:I, s:s, s:s, s:o, s:b, s:b, s:b, s:o, s:o, s:o}", "name", s->name, "epoch",
	                 (json_int_t)s->epoch, "master", s->master, "in_sync", s->in_sync, "served", is_served(members),
	                 "awaited", s->is_awaited, "drained", false, "backups_out_of_reach",
	                 s->are_backups_out_of_reach, "archived_bytes",
	                 archive.is_used ? json_integer(archive.mail_bytes) : json_null(), "requests",
	                 requests_json(h, s), "members", members);
}

static bool add_server_records(void *servers, struct registry_txn *t, struct fault *why)
{
	(void)why;
	for (size_t i = 0; i < json_array_size(servers); i++) {
		json_t *s = json_array_get(servers, i);
		const char *name = json_get_text(s, "name");

		(void)json_object_set_new(s, "drained", json_boolean(server_is_drained(t, bytes_of(name))));
		(void)json_object_set_new(s, "backup", backup_record_read(t, name));
	}
	return true;
}

static json_t *address_holders_json(const struct health *h)
{
	json_t *holders = json_array();

	HEALTH_EACH (f, h->frontends, h->frontend_count) {
		if (health_address_holder(f) != NULL)
			(void)json_array_append_new(holders, json_string(health_address_holder(f)));
	}
	return holders;
}

static json_t *collect_status(const struct config *config, const struct health *h, bool has_directory)
{
	json_t *servers = json_array(), *fronts = json_array();
	struct bytes host = bytes_of(json_get_text(h->facts, "mupdate_server"));
	struct fault ignored;

	if (!h->mupdate->is_joined || host.n == 0)
		(void)config_word(config, "mupdate_server", 0, &host);
	HEALTH_EACH (s, h->servers, h->server_count) {
		if (s->is_listed || s->epoch > 0)
			(void)json_array_append_new(servers, server_json(h, s));
	}
	if (has_directory)
		(void)registry_remote_once(config, add_server_records, servers, &ignored);
	HEALTH_EACH (f, h->frontends, h->frontend_count) {
		json_t *one = json_pack("{s:s, s:b}", "name", f->name, "up", is_shown_up(h, f));

		(void)json_array_append_new(fronts, with_details(one, f));
	}
	return json_pack("{s:{s:s%, s:i, s:b}, s:o, s:o, s:o, s:o, s:o, s:b, s:o}", "directory", "server",
	                 host.n > 0 ? (const char *)host.p : "", host.n, "port",
	                 (int)config_number(config, "mupdate_port"), "up", has_directory, "hosts", health_hosts_json(h),
	                 "servers", servers, "frontends", fronts, "requests", requests_json(h, NULL),
	                 "service_address_on", address_holders_json(h), "backends_restricted",
	                 health_restricts_backends(h), "health", health_report_json(h));
}

static struct cell text_cell(const json_t *j, const char *key)
{
	return cell_str(json_get_text(j, key));
}

static struct cell number_cell(const json_t *j, const char *key)
{
	return cell_number(json_get_number(j, key));
}

/* What member M says of PARTITION; NULL: of its only one. */
static const json_t *partition_page(const json_t *m, const char *partition)
{
	const json_t *own = json_object_get(m, "status");

	return partition == NULL ? own : json_object_get(json_object_get(own, "partitions"), partition);
}

/* S: the server of member M. */
typedef void partition_print_fn(const json_t *s, const json_t *m, const char *partition);

/* For each partition that the member OF tells of. */
static void print_partitions(const json_t *s, const json_t *m, const json_t *of, partition_print_fn *print)
{
	json_t *all = json_object_get(partition_page(of, NULL), "partitions"), *page;
	const char *name;

	if (all == NULL)
		print(s, m, NULL);
	json_object_foreach (all, name, page)
		print(s, m, name);
}

static json_int_t page_number(const json_t *page, const char *peer, const char *key)
{
	return (json_int_t)json_get_number(peer == NULL ? page : json_object_get(json_object_get(page, "peers"), peer),
	                                   key);
}

/* The sum over M's partitions of what it says of PEER; NULL: of itself. */
static json_int_t member_sum(const json_t *m, const char *peer, const char *key)
{
	json_t *all = json_object_get(partition_page(m, NULL), "partitions"), *page;
	json_int_t sum = 0;
	const char *name;

	json_object_foreach (all, name, page)
		sum += page_number(page, peer, key);
	return all != NULL ? sum : page_number(partition_page(m, NULL), peer, key);
}

/* How far a member is behind the master, as the master sees it; null if that is not known. */
static json_t *member_lag(const json_t *members, const char *name)
{
	for (size_t i = 0; i < json_array_size(members); i++) {
		const json_t *m = json_array_get(members, i);

		if (strcmp(json_get_text(m, "role"), "master") != 0)
			continue;
		if (json_object_get(json_object_get(json_object_get(m, "status"), "peers"), name) != NULL)
			return json_integer(member_sum(m, name, "lag"));
		if (json_get_flag(m, "joins") && strcmp(json_get_text(m, "name"), name) == 0)
			return json_integer(0);
	}
	return json_null();
}

static const char *state_text(const json_t *m)
{
	if (!json_get_flag(m, "joins"))
		return json_get_text(m, "state");
	return !json_get_flag(m, "up") ? "down" : json_get_flag(m, "in_sync") ? "in-sync" : "behind";
}

static void add_lags_and_states(json_t *members)
{
	for (size_t i = 0; i < json_array_size(members); i++) {
		json_t *m = json_array_get(members, i);

		(void)json_object_set_new(m, "lag", member_lag(members, json_get_text(m, "name")));
		(void)json_object_set_new(m, "state", json_string(state_text(m)));
		(void)json_object_set_new(m, "mailboxes", json_integer(member_sum(m, NULL, "mailboxes")));
	}
}

/* NULL: nobody says that he is master. */
static const json_t *serving_master(const json_t *members)
{
	size_t i;
	json_t *m;

	json_array_foreach (members, i, m) {
		if (strcmp(json_get_text(m, "role"), "master") == 0)
			return m;
	}
	return NULL;
}

static void size_text(uint64_t bytes, char *to, size_t size)
{
	static const char units[] = "KMGTP";
	double n = (double)bytes / 1024;
	size_t i = 0;

	for (; n >= 1000 && units[i + 1] != '\0'; i++)
		n /= 1024;
	(void)snprintf(to, size, "%.1f%c", n, units[i]);
}

/* "1h 20m", "3m 05s", "12s"; empty: nobody knows. */
static void time_text(const json_t *p, char *to, size_t size)
{
	uint64_t s = json_get_number(p, "seconds_left");

	if (json_object_get(p, "seconds_left") == NULL)
		(void)snprintf(to, size, "time left unknown");
	else if (s >= 3600)
		(void)snprintf(to, size, "%lldh %lldm left", (long long)s / 3600, (long long)s / 60 % 60);
	else if (s >= 60)
		(void)snprintf(to, size, "%lldm %02llds left", (long long)s / 60, (long long)s % 60);
	else
		(void)snprintf(to, size, "%llds left", (long long)s);
}

/* Below a member that is not there yet: how far it is. */
static void print_progress(const json_t *s, const json_t *m, const char *partition)
{
	const json_t *master = partition_page(serving_master(json_object_get(s, "members")), partition);
	const json_t *seen = json_object_get(json_object_get(master, "peers"), json_get_text(m, "name"));
	const json_t *copy = json_object_get(partition_page(m, partition), "copy"),
		     *lag = json_object_get(seen, "catching_up");
	char total[24], rate[24], left[48];

	if (copy == NULL)
		copy = json_object_get(seen, "copy");
	if (copy != NULL || lag != NULL)
		(void)printf("%19s%s%s", "", partition != NULL ? partition : "", partition != NULL ? ": " : "");
	if (copy != NULL && json_object_get(copy, "total") == NULL) {
		(void)printf("copy, %.10s\n", json_get_text(copy, "state"));
	} else if (copy != NULL) {
		size_text(json_get_number(copy, "total"), total, sizeof(total));
		size_text(json_get_number(copy, "rate"), rate, sizeof(rate));
		time_text(copy, left, sizeof(left));
		(void)printf("copy, %.10s: %lld%% of %s, %s/s, %s\n", json_get_text(copy, "state"),
		             (long long)json_get_number(copy, "percent"), total, rate, left);
	} else if (lag != NULL) {
		time_text(lag, left, sizeof(left));
		(void)printf("catches up: %lld%% of %lld entries, %lld/s, %s\n",
		             (long long)json_get_number(lag, "percent"), (long long)json_get_number(lag, "total"),
		             (long long)json_get_number(lag, "rate"), left);
	}
}

/* Below a member that has mail to convert. Before the format level allows it, the problems explain the wait. */
static void print_conversion(const json_t *s, const json_t *m, const char *partition)
{
	const json_t *page = partition_page(m, partition);
	const bool is_running = strcmp(json_get_text(page, "conversion"), "running") == 0;
	char left[24];

	(void)s;
	if (!is_running && json_get_number(page, "unconverted_bytes") == 0)
		return;
	size_text(json_get_number(page, "unconverted_bytes"), left, sizeof(left));
	(void)printf("%19s%s%s", "", partition != NULL ? partition : "", partition != NULL ? ": " : "");
	if (is_running)
		(void)printf("converts its mail: %s left\n", left);
	else
		(void)printf("waits to convert %s: %s\n", left, json_get_text(page, "conversion_waits_because"));
}

/* WIDTH, or the length of the longest name in LIST if that is more. */
static int name_width(const json_t *list, int width)
{
	size_t i;
	json_t *one;

	json_array_foreach (list, i, one) {
		if ((int)strlen(json_get_text(one, "name")) > width)
			width = (int)strlen(json_get_text(one, "name"));
	}
	return width;
}

static void print_server(const json_t *s, struct printer *out)
{
	json_t *members = json_object_get(s, "members"), *m;
	size_t i;

	json_array_foreach (members, i, m) {
		PRINTER_ROW(out, text_cell(s, "name"), number_cell(s, "epoch"), text_cell(m, "name"),
		            text_cell(m, "role"), cell_str(state_text(m)),
		            json_is_null(json_object_get(m, "lag")) ? cell_str(NULL) : number_cell(m, "lag"),
		            cell_number((uint64_t)member_sum(m, NULL, "applied")), number_cell(m, "mailboxes"),
		            text_cell(m, "imap"));
		print_partitions(s, m, serving_master(members) != NULL ? serving_master(members) : m, print_progress);
		print_partitions(s, m, m, print_conversion);
	}
}

static void print_backup_note(const json_t *s)
{
	const json_t *backup = json_object_get(s, "backup"), *success = json_object_get(backup, "last_success"),
		     *failure = json_object_get(backup, "last_failure"),
		     *test = json_object_get(backup, "restore_test");

	if (json_is_object(success))
		(void)printf("%s was last backed up at %s, on %s (%lld min ago), to %s\n", json_get_text(s, "name"),
		             json_get_text(success, "time"), json_get_text(success, "member"),
		             (long long)health_number(backup, "age_seconds") / 60, json_get_text(success, "directory"));
	if (json_is_string(json_object_get(test, "last_passed")))
		(void)printf("the backup of %s last passed a restore test at %s\n", json_get_text(s, "name"),
		             json_get_text(test, "last_passed"));
	else if (json_is_object(success))
		(void)printf("the backup of %s has not passed a restore test yet\n", json_get_text(s, "name"));
	if (strcmp(json_get_text(backup, "state"), "failed") == 0)
		(void)printf("the last backup of %s failed at %s, on %s: %s\n", json_get_text(s, "name"),
		             json_get_text(failure, "time"), json_get_text(failure, "member"),
		             json_get_text(failure, "error"));
}

/* What a reader of the table has to know. */
static void print_notes(const json_t *s)
{
	json_t *members = json_object_get(s, "members"), *m;
	size_t i;

	print_backup_note(s);
	if (json_get_flag(s, "drained"))
		(void)printf("%s is drained, and gets no new users\n", json_get_text(s, "name"));
	if (json_get_flag(s, "awaited"))
		(void)printf("%s has not yet reported its mailboxes to the mupdate server\n", json_get_text(s, "name"));
	json_array_foreach (members, i, m) {
		json_t *own = json_object_get(m, "status");

		if (json_get_flag(m, "named_master") && strcmp(json_get_text(own, "sync_mode"), "async") == 0)
			(void)printf(
				"%s is asynchronous: changes that the other members have not received yet are only on "
				"the master's disk\n",
				json_get_text(s, "name"));
	}
}

static int member_name_width(const json_t *servers)
{
	int width = 13;

	for (size_t i = 0; i < json_array_size(servers); i++)
		width = name_width(json_object_get(json_array_get(servers, i), "members"), width);
	return width;
}

static void print_server_table(const json_t *servers, struct printer *out)
{
	const struct table_column columns[] = {
		{ .heading = "SERVER", .width = -name_width(servers, 12) },
		{ .heading = "EPOCH", .width = 5 },
		{ .heading = "MEMBER", .width = -member_name_width(servers) },
		{ .heading = "ROLE", .width = -7 },
		{ .heading = "STATE", .width = -7 },
		{ .heading = "LAG", .width = 7 },
		{ .heading = "LSN", .width = 10 },
		{ .heading = "MAILBOXES", .width = 9 },
		{ .heading = "IMAP" },
		{ 0 },
	};

	printer_list(out, "servers", columns);
	printer_headings(out);
	for (size_t i = 0; i < json_array_size(servers); i++)
		print_server(json_array_get(servers, i), out);
	for (size_t i = 0; i < json_array_size(servers); i++)
		print_notes(json_array_get(servers, i));
}

static void print_frontend_table(const json_t *fronts, struct printer *out)
{
	const struct table_column columns[] = {
		{ .heading = "FRONTEND", .width = -name_width(fronts, 15) },
		{ .heading = "STATE", .width = -5 },
		{ .heading = "SESSIONS", .width = 8 },
		{ .heading = "DELIVERED", .width = 9 },
		{ .heading = "MAILBOXES", .width = 9 },
		{ .heading = "IMAP, LMTP", .has_gap = true },
		{ 0 },
	};

	printer_list(out, "frontends", columns);
	printer_headings(out);
	for (size_t i = 0; i < json_array_size(fronts); i++) {
		const json_t *f = json_array_get(fronts, i), *own = json_object_get(f, "status");
		char *addresses = must_printf("%s, %s", json_get_text(f, "imap"), json_get_text(f, "lmtp"));

		PRINTER_ROW(out, text_cell(f, "name"), cell_str(json_get_flag(f, "up") ? "up" : "down"),
		            number_cell(own, "imap_sessions"), number_cell(own, "accepted"),
		            number_cell(own, "mailboxes"), cell_str(addresses));
		free(addresses);
	}
}

static void print_host_table(struct health *h, const json_t *hosts, struct printer *out)
{
	const struct table_column columns[] = {
		{ .heading = "HOST", .width = -name_width(hosts, 15) },
		{ .heading = "STATE", .width = -15 },
		{ .heading = "ROLES" },
		{ 0 },
	};

	if (h->host_count == 0)
		return;
	printer_list(out, "hosts", columns);
	printer_headings(out);
	HEALTH_EACH (host, h->hosts, h->host_count)
		PRINTER_ROW(out, cell_str(host->name), cell_str(health_host_state_text(host)),
		            cell_str(health_host_roles(h, host)));
	(void)putchar('\n');
}

static void print_all(struct health *h, const json_t *all, struct printer *out)
{
	const json_t *directory = json_object_get(all, "directory");
	const char *served = health_served_text(h, NULL), *address = health_address_text(h);

	(void)printf("mupdate server %s, port %" JSON_INTEGER_FORMAT "\n\n", json_get_text(directory, "server"),
	             (json_int_t)json_get_number(directory, "port"));
	print_host_table(h, json_object_get(all, "hosts"), out);
	print_server_table(json_object_get(all, "servers"), out);
	HEALTH_EACH (s, h->servers, h->server_count) {
		if (health_archive(s->serving).is_used)
			(void)printf("%s has %s\n", s->name, health_archive_text(h, s));
	}
	(void)putchar('\n');
	print_frontend_table(json_object_get(all, "frontends"), out);
	status_print_paths(h);
	if (address[0] != '\0' || health_restricts_backends(h) || served[0] != '\0')
		(void)putchar('\n');
	if (address[0] != '\0')
		(void)puts(address);
	if (health_restricts_backends(h))
		(void)puts("The backends are restricted (restrict_backends is in force)");
	if (served[0] != '\0')
		(void)puts(served);
}

static bool affects_users(const struct health *h)
{
	HEALTH_EACH (p, h->problems, h->problem_count) {
		if (health_is_effect(p))
			return true;
	}
	return false;
}

static void print_status(const struct args *a, struct health *h, bool has_directory)
{
	json_t *all = collect_status(a->config, h, has_directory);
	struct buffer problems = { 0 };

	health_report_text(h, &problems);
	if (a->out->is_json) {
		(void)json_dumpf(all, stdout, JSON_INDENT(2));
		(void)putchar('\n');
	} else if (args_has(a, "--check")) {
		(void)fwrite(problems.p, 1, problems.n, stdout);
	} else if (affects_users(h)) {
		(void)printf("%.*s\n", BYTES_FMT(buffer_bytes(&problems)));
		print_all(h, all, a->out);
	} else {
		print_all(h, all, a->out);
		(void)printf("\n%.*s", BYTES_FMT(buffer_bytes(&problems)));
	}
	buffer_fini(&problems);
	json_decref(all);
}

static int run_status(const struct args *a)
{
	struct health h;
	struct fault why;
	enum murder_health_result result = args_has(a, "--no-retry") ? murder_health_without_retry(a->config, &h, &why)
	                                                             : murder_health(a->config, NULL, &h, &why);
	int status, check = CHECK_UNKNOWN;

	if (result != MURDER_UNSEEN) {
		print_status(a, &h, result == MURDER_SEEN);
		if (h.severity >= HEALTH_WARNING || h.unchecked == NULL)
			check = murder_health_check_status(h.severity);
		health_fini(&h);
	} else if (args_has(a, "--check") && !a->out->is_json) {
		(void)puts("UNKNOWN: no daemon answers");
	}
	status = result == MURDER_SEEN ? 0 : command_failed(&why);
	return args_has(a, "--check") ? check : status;
}

/* clang-format off */
const struct cli_command roost_status = {
	.name = "status",
	.summary = "Show the cluster's problems, servers and frontends",
	.description = "Prints the current problems, the hosts of a site that has several, the members of each server "
	               "with their role, state and lag, and the frontends. A member is in one of these states:\n\n"
	               "- `in-sync`: It has all acknowledged mail, and can become the master.\n"
	               "- `behind`: It is catching up, or is kept out because it is slow or flapping.\n"
	               "- `down`: It is not connected.",
	.example = "roost status",
	.manual = "monitoring.md reference/status.md",
	.options = OPTIONS(
		OPTION_JSON,
		OPTION_HEALTH_CHECK,
		OPTION_NO_RETRY,
		OPTION_CLUSTER),
	.config = INSTALLED_VIEW,
	.effect = COMMAND_SHOWS,
	.run_with_status = run_status,
};
/* clang-format on */
