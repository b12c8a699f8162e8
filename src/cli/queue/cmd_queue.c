/* cmd_queue.c - `roost queue`: lists and changes the mail that waits in Postfix, on all hosts. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "command.h"
#include "health.h"
#include "quantity.h"
#include "queue_hosts.h"

#define EXIT_QUEUE_INCOMPLETE 3
#define DEFAULT_QUEUE_LIMIT 100

static bool parse_queue_age(const char *text, uint64_t *seconds_r)
{
	if (!quantity_parse(bytes_of(text), QUANTITY_MS, seconds_r))
		return false;
	*seconds_r /= 1000;
	return *seconds_r > 0;
}

/* The request borrows from A and IDS. */
static struct queue_request queue_request_of(const struct args *a, enum queue_action action, struct buffer *ids)
{
	for (size_t i = 0; i < a->count; i++)
		buffer_addf(ids, "%s%s", i > 0 ? " " : "", a->operands[i]);
	return (struct queue_request){ .action = action,
		                       .ids = buffer_bytes(ids),
		                       .user = bytes_of(args_text(a, "--user")),
		                       .sender = bytes_of(args_text(a, "--from")),
		                       .recipient = bytes_of(args_text(a, "--to")),
		                       .state = bytes_of(args_text(a, "--state")),
		                       .min_age_s = args_number(a, "--older-than", 0) };
}

static bool check_queue_filters(const struct args *a, struct fault *why)
{
	struct buffer ids = { 0 };
	const struct queue_request r = queue_request_of(a, QUEUE_LIST, &ids);
	bool ok = true;

	for (size_t i = 0; ok && i < a->count; i++)
		ok = queue_id_is_valid(bytes_of(a->operands[i])) ||
		     fault_set(why, FAULT_CLIENT, "a queue id has 6 to 32 letters and digits");
	ok = ok && queue_request_check(&r, why);
	buffer_fini(&ids);
	return ok;
}

static bool check_queue_change(const struct args *a, struct fault *why)
{
	const bool has_filter = a->count > 0 || args_has(a, "--user") || args_has(a, "--from") || args_has(a, "--to") ||
	                        args_has(a, "--state") || args_has(a, "--older-than");

	return (has_filter != args_has(a, "--all") ||
	        fault_set(why, FAULT_CLIENT, "give either ids, filters or --all")) &&
	       check_queue_filters(a, why);
}

static bool check_queue_deletion(const struct args *a, struct fault *why)
{
	return check_queue_change(a, why) &&
	       (a->count > 0 || args_has(a, "--yes") ||
	        fault_set(why, FAULT_CLIENT,
	                  "deleted messages are lost; review them with `roost queue list`, and then add --yes"));
}

/* ---- output ---- */

struct message_at_host {
	const json_t *message;
	const struct queue_host *host;
	size_t order;
};

static int compare_queue_ages(const void *a, const void *b)
{
	const struct message_at_host *x = a, *y = b;
	const int64_t first = health_number(x->message, "age_s"), second = health_number(y->message, "age_s");

	return first != second ? (first > second ? -1 : 1) : (x->order > y->order) - (x->order < y->order);
}

static const char *queue_age_text(struct arena *a, long long s)
{
	if (s < 120)
		return arena_printf(a, "%lld s", s);
	if (s < 2 * 3600)
		return arena_printf(a, "%lld min", s / 60);
	return s < 48 * 3600 ? arena_printf(a, "%lld h", s / 3600) : arena_printf(a, "%lld days", s / (24 * 3600));
}

/* One line of text, whatever a stranger has put into it. */
static const char *queue_line_text(struct arena *a, const json_t *object, const char *key)
{
	char *text = arena_str(a, bytes_of(json_get_text(object, key)));

	for (char *p = text; *p != '\0'; p++)
		*p = (uint8_t)*p < ' ' ? '?' : *p;
	return text;
}

static void print_fate_of_copy(struct printer *out, const struct message_at_host *at, struct arena *a)
{
	const long long wait_s = (long long)at->host->takeover_in_s;
	const bool is_held = strcmp(json_get_text(at->message, "state"), "held") == 0;
	const char *when = wait_s > 0 ? arena_printf(a, "in %s", queue_age_text(a, wait_s)) : "as soon as it can";

	printer_text(out, "    a copy, which another host %s %s\n", is_held ? "takes over" : "sends", when);
}

static void print_queued_message(struct printer *out, const struct message_at_host *at)
{
	const json_t *m = at->message, *recipients = json_object_get(m, "recipients");
	const long long others = health_number(m, "recipient_count") - (long long)json_array_size(recipients);
	struct arena a = { 0 };
	const char *sender = queue_line_text(&a, m, "sender"), *user = queue_line_text(&a, m, "user");
	char *list = json_dumps(recipients, JSON_COMPACT);

	PRINTER_ROW(out, cell_str(json_get_text(m, "id")), cell_str(at->host->name),
	            cell_str(json_get_text(m, "state")), cell_str(queue_age_text(&a, health_number(m, "age_s"))),
	            cell_number((uint64_t)health_number(m, "age_s")), cell_number((uint64_t)health_number(m, "size")),
	            cell_optional(bytes_of(user)), cell_str(sender[0] != '\0' ? sender : "<>"),
	            cell_number((uint64_t)health_number(m, "recipient_count")), cell_json(list),
	            cell_bool(at->host->is_lost));
	if (at->host->is_lost)
		print_fate_of_copy(out, at, &a);
	for (size_t i = 0; i < json_array_size(recipients); i++) {
		const char *reason = queue_line_text(&a, json_array_get(recipients, i), "reason");

		printer_text(out, "    to %s%s%s\n", queue_line_text(&a, json_array_get(recipients, i), "address"),
		             reason[0] != '\0' ? ": " : "", reason);
	}
	if (others > 0)
		printer_text(out, "    and %lld more\n", others);
	free(list);
	arena_fini(&a);
}

/* Returns how many were printed. */
static size_t print_queued_messages(struct printer *out, const struct queue_hosts *hosts, size_t limit)
{
	static const struct table_column columns[] = {
		{ "id", "ID", -16, false },
		{ "host", "HOST", -8, false },
		{ "state", "STATE", -8, false },
		{ NULL, "AGE", 7, false },
		{ .key = "age_s" },
		{ "size", "BYTES", 9, false },
		{ "user", "USER", -12, true },
		{ "sender", "SENDER", 0, false },
		{ .key = "recipient_count" },
		{ .key = "recipients" },
		{ .key = "copy" },
		{ 0 },
	};
	struct message_at_host *all = must_calloc(hosts->count * limit + 1, sizeof(*all));
	size_t count = 0;

	for (const struct queue_host *h = hosts->at; h < hosts->at + hosts->count; h++) {
		for (size_t i = 0; i < json_array_size(h->messages) && i < limit; i++, count++)
			all[count] = (struct message_at_host){ json_array_get(h->messages, i), h, count };
	}
	qsort(all, count, sizeof(*all), compare_queue_ages);
	count = count < limit ? count : limit;
	printer_list(out, "messages", columns);
	for (size_t i = 0; i < count; i++)
		print_queued_message(out, &all[i]);
	free(all);
	return count;
}

static void print_queue_hosts(struct printer *out, const struct queue_hosts *hosts)
{
	static const struct table_column columns[] = { { .key = "name" },
		                                       { .key = "state" },
		                                       { .key = "count" },
		                                       { .key = "reason" },
		                                       { .key = "copies" },
		                                       { .key = "takeover_in_s" },
		                                       { 0 } };
	static const char *const states[] = { [QUEUE_HOST_ANSWERED] = "answered",
		                              [QUEUE_HOST_INCOMPLETE] = "incomplete",
		                              [QUEUE_HOST_FAILED] = "failed",
		                              [QUEUE_HOST_ABSENT] = "no_queue" };

	printer_list(out, "hosts", columns);
	for (const struct queue_host *h = hosts->at; h < hosts->at + hosts->count; h++) {
		const bool has_reason = h->state == QUEUE_HOST_INCOMPLETE || h->state == QUEUE_HOST_FAILED;

		PRINTER_ROW(out, cell_str(h->name), cell_str(states[h->state]), cell_number(h->count),
		            cell_str(has_reason ? h->why.what : NULL),
		            h->is_lost ? cell_number(h->copies) : cell_str(NULL),
		            h->is_lost ? cell_number(h->takeover_in_s) : cell_str(NULL));
		if (h->state == QUEUE_HOST_ABSENT)
			printer_text(out, "%s has no queue_socket, so its MTA is not included.\n", h->name);
	}
}

static int report_queue_result(const struct args *a, const struct queue_hosts *hosts)
{
	static const char *const verbs[] = { [QUEUE_RETRY] = "Postfix will now retry",
		                             [QUEUE_HOLD] = "Held",
		                             [QUEUE_RELEASE] = "Released",
		                             [QUEUE_DELETE] = "Deleted" };
	const struct queue_request *r = hosts->request;
	unsigned long long count = 0;
	size_t queues = 0, shown;
	struct fault why;
	const bool is_complete = queue_hosts_are_complete(hosts, &why);

	for (const struct queue_host *h = hosts->at; h < hosts->at + hosts->count; h++) {
		count += h->count;
		queues += h->state != QUEUE_HOST_ABSENT;
	}
	if (queues == 0) {
		(void)fault_set(&why, FAULT_LIMIT, "%s queue_socket; `roost setup --domain` adds it",
		                args_has(a, "--host") ? "that frontend has no" : "no frontend has a");
		return command_failed(&why);
	}
	if (r->action != QUEUE_LIST)
		printer_text(a->out, "%s %llu message%s.\n", verbs[r->action], count, count == 1 ? "" : "s");
	else if ((shown = print_queued_messages(a->out, hosts, r->limit)) < count)
		printer_text(a->out, "These are the oldest %zu of %llu messages.\n", shown, count);
	else if (count == 0 && is_complete)
		printer_text(a->out, "No messages were found.\n");
	print_queue_hosts(a->out, hosts);
	printer_field(a->out, "count", cell_number(count));
	printer_field(a->out, "complete", cell_bool(is_complete));
	if (!is_complete) {
		(void)command_failed(&why);
		return EXIT_QUEUE_INCOMPLETE;
	}
	if (r->action == QUEUE_LIST || count > 0 || a->count == 0)
		return 0;
	(void)fault_set(&why, FAULT_CLIENT, "no message with such an id is in a state that permits this");
	return command_failed(&why);
}

static int run_queue_command(const struct args *a)
{
	const enum queue_action action = a->command->action;
	struct buffer ids = { 0 }, user = { 0 };
	struct queue_request r = queue_request_of(a, action, &ids);
	struct queue_hosts hosts;
	struct fault why;
	int status;
	bool ok;

	if (action == QUEUE_LIST)
		r.limit = args_number(a, "--limit", DEFAULT_QUEUE_LIMIT);
	ok = r.user.n == 0 || cluster_spell_user(a->config, r.user, &user, &why);
	r.user = user.n > 0 ? buffer_bytes(&user) : r.user;
	if (ok && queue_hosts_ask(&hosts, a->config, &r, args_text(a, "--host"), &why)) {
		status = report_queue_result(a, &hosts);
		queue_hosts_fini(&hosts);
	} else {
		status = command_failed(&why);
	}
	buffer_fini(&ids);
	buffer_fini(&user);
	return status;
}

/* clang-format off */
#define QUEUE_FILTER (OPTION_ONCE | OPTION_NOT_EMPTY)
#define QUEUE_OPTIONS \
	{ .name = "--user", .value = "NAME", .flags = QUEUE_FILTER, \
	  .help = "Select the mail that this user has submitted, or that Roost has sent for them." }, \
	{ .name = "--from", .value = "ADDRESS", .flags = QUEUE_FILTER, \
	  .help = "Select by the envelope sender: an address, `@DOMAIN`, or `<>` for bounces." }, \
	{ .name = "--to", .value = "ADDRESS", .flags = QUEUE_FILTER, \
	  .help = "Select the messages that still have this recipient, or one in `@DOMAIN`." }, \
	{ .name = "--state", .value = "waiting|deferred|held", .flags = OPTION_ONCE, \
	  .help = "Select the messages in this state." }, \
	{ .name = "--older-than", .value = "TIME", .flags = OPTION_ONCE, .parse = parse_queue_age, \
	  .expects = "a time such as 30min or 2d", .help = "Select the messages that have waited at least this long." }, \
	{ .name = "--host", .value = "FRONTEND", .flags = QUEUE_FILTER, .help = "Use only the queue of this frontend's host." }, \
	OPTION_JSON, \
	OPTION_CLUSTER
#define OPTION_QUEUE_LIMIT \
	{ .name = "--limit", .value = "N", .min = 1, .max = QUEUE_MAX_LISTED, \
	  .help = "List the oldest N messages. The default is 100." }
#define OPTION_ALL_QUEUED { .name = "--all", .help = "Select all messages." }

const struct cli_command roost_queue = {
	.name = "queue",
	.summary = "List, retry, hold and delete the mail that waits in Postfix",
	.description = "Works on the queues of all frontends' hosts. Without a subcommand, it lists them. A message must "
	               "match all filters.\n\n"
	               "For a host that is down, it lists the copies that wait for another host. They can be changed only "
	               "after the takeover.\n\n"
	               "The exit status is 3 if a host did not answer or finish. The other hosts have then done their part.",
	.example = "roost queue",
	.manual = "troubleshooting.md reference/mta.md",
	.options = OPTIONS(OPTION_QUEUE_LIMIT, QUEUE_OPTIONS),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.check = check_queue_filters,
	.run_with_status = run_queue_command,
	.action = QUEUE_LIST,
};

const struct cli_command roost_queue_list = {
	.name = "queue list",
	.summary = "List queued messages, with the reasons for their delay",
	.operands = "[ID...]",
	.description = "The oldest messages come first. Each has its remaining recipients, with the reason for each.",
	.example = "roost queue list --to @example.net",
	.options = OPTIONS(OPTION_QUEUE_LIMIT, QUEUE_OPTIONS),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.check = check_queue_filters,
	.run_with_status = run_queue_command,
	.action = QUEUE_LIST,
};

const struct cli_command roost_queue_retry = {
	.name = "queue retry",
	.summary = "Try to deliver messages now",
	.operands = "[ID...]",
	.description = "Held messages are skipped. If more than 100 messages of a host are selected, it retries all of its "
	               "deferred mail.",
	.example = "roost queue retry --all",
	.options = OPTIONS(OPTION_ALL_QUEUED, QUEUE_OPTIONS),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.check = check_queue_change,
	.run_with_status = run_queue_command,
	.action = QUEUE_RETRY,
};

const struct cli_command roost_queue_hold = {
	.name = "queue hold",
	.summary = "Keep messages from being delivered",
	.operands = "[ID...]",
	.description = "They stay in the queue until you release or delete them. A delivery that has begun is not stopped.",
	.example = "roost queue hold --user fred",
	.options = OPTIONS(OPTION_ALL_QUEUED, QUEUE_OPTIONS),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.check = check_queue_change,
	.run_with_status = run_queue_command,
	.action = QUEUE_HOLD,
};

const struct cli_command roost_queue_release = {
	.name = "queue release",
	.summary = "Deliver held messages",
	.operands = "[ID...]",
	.description = "Postfix tries to deliver them immediately.",
	.example = "roost queue release --user fred",
	.options = OPTIONS(OPTION_ALL_QUEUED, QUEUE_OPTIONS),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.check = check_queue_change,
	.run_with_status = run_queue_command,
	.action = QUEUE_RELEASE,
};

const struct cli_command roost_queue_delete = {
	.name = "queue delete",
	.summary = "Delete queued messages permanently",
	.operands = "[ID...]",
	.description = "A deleted message is lost for all of its remaining recipients. It cannot be restored, and its "
	               "sender is not notified.",
	.example = "roost queue delete --user fred --state held --yes",
	.options = OPTIONS(OPTION_ALL_QUEUED,
		{ .name = "--yes", .help = "Confirm a deletion that names no ids." },
		QUEUE_OPTIONS),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.check = check_queue_deletion,
	.run_with_status = run_queue_command,
	.action = QUEUE_DELETE,
};
/* clang-format on */
