/* cmd_salvage.c - `roost salvage`: what is kept in a member's salvage/, what an operator decides about it, and putting
 * a suffix aside by hand. It works on the member's files; a running member looks for decisions each second. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "chosen_partitions.h"
#include "command.h"
#include "partition_list.h"
#include "salvage_file.h"
#include "store_salvage_from.h"
#include "store_tool.h"
#include "archive.h"
#include "thread.h"

/* How long a running member is waited for. */
#define TAKEN_MS 5000

/* "EPOCH-LSN/N", or "EPOCH-LSN" for all that is kept of it. */
struct selection {
	struct salvage_name name;
	uint64_t item;
	bool is_all;
};

static bool read_selection(const char *word, struct selection *s, struct fault *why)
{
	struct bytes b = bytes_of(word);
	size_t dash = bytes_find(b, '-'), slash = bytes_find(b, '/');

	*s = (struct selection){ .is_all = slash == b.n };
	if (dash < slash && bytes_to_u64(bytes_sub(b, 0, dash), UINT64_MAX, &s->name.epoch) &&
	    bytes_to_u64(bytes_sub(b, dash + 1, slash - dash - 1), UINT64_MAX, &s->name.first) &&
	    (s->is_all || bytes_to_u64(bytes_from(b, slash + 1), UINT64_MAX, &s->item)))
		return true;
	return fault_set(why, FAULT_CLIENT,
	                 "\"%s\" is not an item; use the form EPOCH-LSN/N that `roost salvage list` prints", word);
}

static const char *state_word(enum salvage_state state)
{
	static const char *const words[] = { "pending", "merged", "kept", "decided", "discarded" };

	return words[state];
}

/* What was merged is not said, unless it still waits for the entry to come here. */
static bool list_file(const struct salvage_file *f, const char *partition, struct printer *out, struct fault *why)
{
	char name[SALVAGE_NAME_TEXT];
	size_t merged = 0, kept = 0;

	salvage_name_text(salvage_file_name(f), name);
	for (size_t i = 0; i < salvage_file_count(f); i++) {
		struct salvage_fate fate = salvage_file_fate(f, i);
		struct buffer words = { 0 };
		struct arena a = { 0 };
		struct salvage_item item;
		bool ok;

		merged += fate.state == SALVAGE_IS_MERGED;
		kept += fate.state == SALVAGE_IS_KEPT;
		if (fate.state == SALVAGE_IS_MERGED || fate.state == SALVAGE_IS_DISCARDED)
			continue;
		ok = salvage_file_item(f, i, &a, &item, why);
		if (ok) {
			const char *id = arena_printf(&a, "%s/%zu", name, i);
			const char *reason = fate.state == SALVAGE_IS_KEPT ? salvage_outcome_text(fate.outcome) : NULL;

			salvage_item_describe(&words, &item);
			PRINTER_ROW(out, cell_str(partition), cell_str(id), cell_str(state_word(fate.state)),
			            cell_text(buffer_bytes(&words)), cell_str(reason));
			printer_text(out, "%s %s %.*s%s%s\n", id, state_word(fate.state),
			             BYTES_FMT(buffer_bytes(&words)), reason != NULL ? ": " : "",
			             reason != NULL ? reason : "");
		}
		arena_fini(&a);
		buffer_fini(&words);
		if (!ok)
			return false;
	}
	printer_text(out, "%s: %zu items, %zu merged, %zu kept\n", name, salvage_file_count(f), merged, kept);
	return true;
}

static bool list_files(const char *dir, const char *partition, struct printer *out, struct fault *why)
{
	size_t count;
	struct salvage_name *names = salvage_names(dir, ".items", &count, why);
	bool ok = names != NULL;

	for (size_t i = 0; ok && i < count; i++) {
		struct salvage_file *f = salvage_file_open(dir, names[i], why);

		ok = f != NULL && list_file(f, partition, out, why);
		salvage_file_close(&f);
	}
	free(names);
	return ok;
}

static bool show_items(const char *dir, const char *word, struct fault *why)
{
	struct selection s;
	struct salvage_file *f = NULL;
	struct arena a = { 0 };
	struct salvage_item item;
	bool ok = read_selection(word, &s, why) && (f = salvage_file_open(dir, s.name, why)) != NULL;

	if (ok && (s.is_all || s.item >= salvage_file_count(f)))
		ok = fault_set(why, FAULT_CLIENT, "%s: there is no such item", word);
	ok = ok && salvage_file_item(f, (size_t)s.item, &a, &item, why);
	if (ok && item.kind != SALVAGE_MESSAGE)
		ok = fault_set(why, FAULT_CLIENT, "%s is not a message", word);
	if (ok && item.is_archived)
		ok = fault_set(why, FAULT_OPERATOR, "%s only refers to a message in the archive", word);
	if (ok && item.body.n > 0 && fwrite(item.body.p, 1, item.body.n, stdout) != item.body.n)
		ok = fault_set(why, FAULT_OPERATOR, "the output could not be written");
	arena_fini(&a);
	salvage_file_close(&f);
	return ok;
}

/* Decide on what S names in its file. */
static bool decide_items(const char *dir, const struct selection *s, bool is_apply, size_t *count, struct fault *why)
{
	struct salvage_file *f = salvage_file_open(dir, s->name, why);
	struct salvage_decision *decisions;
	size_t n = 0;
	bool ok = f != NULL;

	if (!ok)
		return false;
	decisions = must_calloc(salvage_file_count(f), sizeof(*decisions));
	if (!s->is_all && s->item >= salvage_file_count(f))
		ok = fault_set(why, FAULT_CLIENT, "item %" PRIu64 ": there is no such item", s->item);
	for (size_t i = 0; ok && i < salvage_file_count(f); i++) {
		enum salvage_state state = salvage_file_fate(f, i).state;

		if (s->is_all ? state == SALVAGE_IS_KEPT : i == s->item)
			decisions[n++] = (struct salvage_decision){ i, is_apply };
	}
	if (ok && !s->is_all && salvage_file_fate(f, (size_t)s->item).state == SALVAGE_IS_MERGED)
		ok = fault_set(why, FAULT_CLIENT, "item %" PRIu64 " was merged already", s->item);
	if (ok && n > 0)
		ok = salvage_file_ask(dir, s->name, decisions, n, why);
	*count += n;
	free(decisions);
	salvage_file_close(&f);
	return ok;
}

static bool decide_all(const char *dir, size_t *count, struct fault *why)
{
	size_t n;
	struct salvage_name *names = salvage_names(dir, ".items", &n, why);
	bool ok = names != NULL;

	for (size_t i = 0; ok && i < n; i++)
		ok = decide_items(dir, &(struct selection){ .name = names[i], .is_all = true }, true, count, why);
	free(names);
	return ok;
}

/* Whether the member has taken the decisions in; it need not run. */
static bool is_taken(const char *dir)
{
	struct fault why;

	for (int ms = 0; ms < TAKEN_MS; ms += 50) {
		size_t count;
		struct salvage_name *names = salvage_names(dir, ".asked", &count, &why);

		free(names);
		if (names == NULL || count == 0)
			return names != NULL;
		thread_sleep_us(50 * 1000);
	}
	return false;
}

static bool decide_words(const char *dir, const struct args *a, bool is_apply, struct fault *why)
{
	size_t count = 0;
	bool ok = true;

	for (size_t i = 0; ok && i < a->count; i++) {
		struct selection s;

		ok = read_selection(a->operands[i], &s, why) && decide_items(dir, &s, is_apply, &count, why);
	}
	if (a->count == 0)
		ok = decide_all(dir, &count, why);
	if (ok)
		(void)printf("%zu items are to be %s%s\n", count, is_apply ? "applied" : "discarded",
		             count == 0 || is_taken(dir) ? "" : ", once the member runs");
	return ok;
}

/* A copy of an archived message is salvaged with its bytes. */
static bool salvage_from_disk(const struct config *c, struct store_options o, const char *from, struct fault *why)
{
	const bool ok = archive_open(c, &o.archive, why) && store_salvage_from(from, &o, stdout, why);

	archive_close(&o.archive);
	return ok;
}

static bool salvage_from(const struct config *c, const struct store_options *o, const char *dir, const char *from,
                         struct fault *why)
{
	if (from != NULL)
		return salvage_from_disk(c, *o, from, why);
	if (!salvage_want(dir, why))
		return false;
	(void)printf("when %s is started next, it will set aside the changes that the master lacks, and then "
	             "follow the master\n",
	             config_string(c, "member"));
	return true;
}

static const char *salvage_dir_of(const struct args *a, const struct store_options *o)
{
	return arena_printf(a->arena, "%s/salvage", o->dir);
}

static bool list_in_partition(const struct args *a, const char *name, const struct store_options *o, struct fault *why)
{
	return list_files(salvage_dir_of(a, o), name, a->out, why);
}

static bool show_in_partition(const struct args *a, const char *name, const struct store_options *o, struct fault *why)
{
	return show_items(salvage_dir_of(a, o), a->operands[0], why);
}

static bool apply_in_partition(const struct args *a, const char *name, const struct store_options *o, struct fault *why)
{
	return decide_words(salvage_dir_of(a, o), a, true, why);
}

static bool discard_in_partition(const struct args *a, const char *name, const struct store_options *o,
                                 struct fault *why)
{
	return decide_words(salvage_dir_of(a, o), a, false, why);
}

static bool take_in_partition(const struct args *a, const char *name, const struct store_options *o, struct fault *why)
{
	return salvage_from(a->config, o, salvage_dir_of(a, o), a->operands[0], why);
}

/* Journals of different partitions look alike, so only the disk can say which one it is. */
static bool choose_by_disk(struct chosen_partitions *p, const struct args *a, struct fault *why)
{
	char has[PARTITION_NAME_MAX + 1];
	const char *name;

	if (!partition_name_read(a->operands[0], has, why))
		return false;
	name = has[0] != '\0' ? has : p->all.names[0];
	if (args_has(a, "--partition") && strcmp(args_text(a, "--partition"), name) != 0)
		return fault_set(why, FAULT_CLIENT, "%s is the partition \"%s\"", a->operands[0], name);
	return chosen_partitions_narrow(p, name, why);
}

static bool run_salvage(const struct args *a, chosen_partition_fn *action, struct fault *why)
{
	struct chosen_partitions p;
	bool ok = chosen_partitions_read(a->config, args_text(a, "--partition"), &p, why);

	if (ok && a->count > 0 && action == take_in_partition)
		ok = choose_by_disk(&p, a, why);
	if (ok && a->count > 0 && p.end - p.first > 1)
		ok = fault_set(why, FAULT_CLIENT, "each partition numbers its own items: give --partition NAME");
	ok = ok && chosen_partitions_each(&p, a, action, why);
	if (ok && fflush(stdout) != 0)
		ok = fault_set(why, FAULT_OPERATOR, "the output could not be written");
	return ok;
}

static bool run_salvage_list(const struct args *a, struct fault *why)
{
	static const struct table_column columns[] = {
		{ .key = "partition" },   { .key = "item" },   { .key = "state" },
		{ .key = "description" }, { .key = "reason" }, { 0 },
	};

	printer_list(a->out, "items", columns);
	return run_salvage(a, list_in_partition, why);
}

static bool run_salvage_show(const struct args *a, struct fault *why)
{
	return run_salvage(a, show_in_partition, why);
}

static bool run_salvage_apply(const struct args *a, struct fault *why)
{
	return run_salvage(a, apply_in_partition, why);
}

static bool run_salvage_discard(const struct args *a, struct fault *why)
{
	return run_salvage(a, discard_in_partition, why);
}

static bool run_salvage_take(const struct args *a, struct fault *why)
{
	return run_salvage(a, take_in_partition, why);
}

/* clang-format off */
const struct cli_command roost_salvage = {
	.name = "salvage",
	.summary = "Recover mail that only a former master had",
	.description = "After an asynchronous failover, the former master keeps the changes that it cannot merge "
	               "into the new master automatically. Run these subcommands on that member to decide what "
	               "happens to them.",
	.example = "roost salvage list\n"
	           "roost salvage apply 12-3456/7",
	.manual = "troubleshooting.md",
};

const struct cli_command roost_salvage_list = {
	.name = "salvage list",
	.summary = "List the items that wait for a decision",
	.description = "Prints each item and the reason why it was kept.",
	.example = "roost salvage list",
	.options = OPTIONS(OPTION_JSON, OPTION_PARTITION, OPTION_CONFIG),
	.effect = COMMAND_SHOWS,
	.run = run_salvage_list,
	.config = INSTALLED_MEMBER,
};

const struct cli_command roost_salvage_show = {
	.name = "salvage show",
	.summary = "Print a kept message",
	.operands = "ITEM",
	.description = "Prints the message ITEM, which is named as in `roost salvage list`.",
	.example = "roost salvage show 12-3456/7",
	.options = OPTIONS(OPTION_PARTITION, OPTION_CONFIG),
	.effect = COMMAND_LOCAL,
	.run = run_salvage_show,
	.config = INSTALLED_MEMBER,
};

const struct cli_command roost_salvage_apply = {
	.name = "salvage apply",
	.summary = "Apply kept items on the master",
	.operands = "[ITEM...]",
	.description = "Applies the named items, or all kept items if you name none.",
	.example = "roost salvage apply 12-3456/7",
	.options = OPTIONS(OPTION_PARTITION, OPTION_CONFIG),
	.effect = COMMAND_LOCAL,
	.run = run_salvage_apply,
	.config = INSTALLED_MEMBER,
};

const struct cli_command roost_salvage_discard = {
	.name = "salvage discard",
	.summary = "Discard kept items",
	.operands = "ITEM...",
	.description = "Discards the named items without applying them.",
	.example = "roost salvage discard 12-3456/7",
	.options = OPTIONS(OPTION_PARTITION, OPTION_CONFIG),
	.effect = COMMAND_LOCAL,
	.run = run_salvage_discard,
	.config = INSTALLED_MEMBER,
};

const struct cli_command roost_salvage_take = {
	.name = "salvage take",
	.summary = "Extract the changes that only one disk has",
	.operands = "[DIR]",
	.description = "Turns the changes that only the partition in DIR has into items, and truncates its journal "
	               "at that point. Without DIR, the member does this with its own partitions at its next start.",
	.example = "roost salvage take /mnt/old-disk/roost",
	.options = OPTIONS(OPTION_PARTITION, OPTION_CONFIG),
	.effect = COMMAND_LOCAL,
	.run = run_salvage_take,
	.config = INSTALLED_MEMBER,
};
/* clang-format on */
