/* cmd_compact.c - `roost compact -C FILE`: asks the running member to make its partitions as small as possible, and
 * waits. The partitions work concurrently. */
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alloc.h"
#include "chosen_partitions.h"
#include "clock.h"
#include "command.h"
#include "compact_request.h"
#include "quota_size.h"
#include "thread.h"
#include "store_archived.h"

#define COMPACT_POLL_US 50000
/* A member that is starting may rebuild its index first. */
#define ACCEPT_WAIT_MS 60000
#define ACCEPT_NOTE_MS 3000
#define NO_RESPONSE "the member does not respond: it is still starting, or runs an older version"
/* The packs' catalog is the deepest directory. */
#define MAX_PARTITION_DEPTH 3

enum space_kind {
	SPACE_JOURNAL,
	SPACE_PACKS,
	SPACE_SUMMARIES,
	SPACE_INDEX,
	SPACE_CHECKPOINTS,
	SPACE_SEARCH,
	SPACE_OTHER,
	SPACE_TOTAL,
	SPACE_KINDS,
};

static const char *const space_names[SPACE_KINDS] = { "journal",     "packs",  "summaries", "index",
	                                              "checkpoints", "search", "other",     "total" };

struct compacted_partition {
	const char *name, *dir;
	int request; /* -1: it has ended */
	struct compact_progress shown;
	bool has_noted_silence;
	uint64_t before[SPACE_KINDS], after[SPACE_KINDS];
	const struct store_options *archived; /* NULL: the member has no archive */
	uint64_t archive_before;
	struct fault failure;
};

/* The kind of a file or directory, whose parent directory is of kind PARENT. */
static enum space_kind space_kind_of(const char *name, enum space_kind parent, int depth)
{
	for (enum space_kind kind = 0; kind < SPACE_OTHER; kind++) {
		if (depth == (kind == SPACE_PACKS ? 1 : 0) && strcmp(name, space_names[kind]) == 0)
			return kind;
	}
	if (parent == SPACE_JOURNAL && bytes_ends(bytes_of(name), BYTES_LIT(".ckp")))
		return SPACE_CHECKPOINTS;
	return parent == SPACE_PACKS && bytes_ends(bytes_of(name), BYTES_LIT(".sum")) ? SPACE_SUMMARIES : parent;
}

/* Add the space that the files below DIR occupy. */
static void measure_space(const char *dir, enum space_kind parent, int depth, uint64_t *bytes)
{
	DIR *d = opendir(dir);
	struct stat st;

	if (d == NULL)
		return;
	for (const struct dirent *e; (e = readdir(d)) != NULL;) {
		const enum space_kind kind = space_kind_of(e->d_name, parent, depth);
		char *path = must_printf("%s/%s", dir, e->d_name);

		if (e->d_name[0] != '.' && lstat(path, &st) == 0) {
			bytes[kind] += (uint64_t)st.st_blocks * 512;
			bytes[SPACE_TOTAL] += (uint64_t)st.st_blocks * 512;
			if (S_ISDIR(st.st_mode) && depth < MAX_PARTITION_DEPTH)
				measure_space(path, kind, depth + 1, bytes);
		}
		free(path);
	}
	(void)closedir(d);
}

/* The size of the partition's objects; QUOTA_NONE: it is unknown. */
static uint64_t measure_archive(const struct compacted_partition *p)
{
	struct fault ignored;
	struct store_set set;
	uint64_t bytes;

	if (p->archived == NULL ||
	    !store_readers_open(&set, &(struct partition_options){ 1, { p->name }, { *p->archived } }, &ignored))
		return QUOTA_NONE;
	bytes = store_archive_totals(set.stores[0]).bytes;
	store_readers_close(&set);
	return bytes;
}

static bool check_member_running(const struct compacted_partition *p, struct fault *why)
{
	return partition_is_in_use(p->dir) ||
	       fault_set(why, FAULT_OPERATOR, "no member is running on %s; start it first", p->dir);
}

static void ask_for_compaction(struct compacted_partition *p)
{
	measure_space(p->dir, SPACE_OTHER, 0, p->before);
	p->archive_before = measure_archive(p);
	p->request = check_member_running(p, &p->failure) ? compact_request_make(p->dir, &p->failure) : -1;
}

static bool await_acceptance(struct compacted_partition *p, struct printer *out, uint64_t asked_ms)
{
	const uint64_t waited_ms = clock_mono_ms() - asked_ms;

	if (!check_member_running(p, &p->failure))
		return false;
	if (waited_ms >= ACCEPT_NOTE_MS && !p->has_noted_silence) {
		printer_text(out, "%s: waiting up to a minute: " NO_RESPONSE "\n", p->name);
		(void)fflush(stdout);
		p->has_noted_silence = true;
	}
	return waited_ms < ACCEPT_WAIT_MS || fault_set(&p->failure, FAULT_TRANSIENT, NO_RESPONSE);
}

/* Print a new step. False: the member has finished, or p->failure is set. */
static bool follow_compaction(struct compacted_partition *p, struct printer *out, uint64_t asked_ms)
{
	struct compact_progress now;

	if (!compact_request_read(p->request, &now, &p->failure) || now.state == COMPACT_DONE)
		return false;
	if (now.state == COMPACT_FAILED)
		return fault_set(&p->failure, FAULT_OPERATOR, "%s", now.text);
	if (now.state != COMPACT_RUNNING)
		return await_acceptance(p, out, asked_ms);
	if (now.text[0] != '\0' && strcmp(now.text, p->shown.text) != 0) {
		printer_text(out, "%s: %s\n", p->name, now.text);
		(void)fflush(stdout);
	}
	p->shown = now;
	return true;
}

static void wait_for_compactions(struct compacted_partition *all, size_t count, struct printer *out)
{
	const uint64_t asked_ms = clock_mono_ms();

	for (bool is_running = true; is_running;) {
		thread_sleep_us(COMPACT_POLL_US);
		is_running = false;
		for (struct compacted_partition *p = all; p < all + count; p++) {
			if (p->request >= 0 && !follow_compaction(p, out, asked_ms))
				compact_request_end(p->dir, &p->request);
			is_running = is_running || p->request >= 0;
		}
	}
}

static const struct table_column space_columns[] = {
	{ .key = "partition", .heading = "PARTITION", .width = -12 },
	{ .key = "files", .heading = "FILES", .width = -12 },
	{ .heading = "BEFORE", .width = 8 },
	{ .heading = "AFTER", .width = 8 },
	{ .key = "before_bytes" },
	{ .key = "after_bytes" },
	{ 0 },
};

static void print_space_row(const char *partition, const char *files, uint64_t before, uint64_t after,
                            struct printer *out)
{
	struct arena a = { 0 };

	PRINTER_ROW(out, cell_str(partition), cell_str(files), quota_size_cell(&a, before / 1024),
	            quota_size_cell(&a, after / 1024), cell_number(before), cell_number(after));
	arena_fini(&a);
}

static void print_space(struct compacted_partition *p, struct printer *out)
{
	const uint64_t archive_after = measure_archive(p);

	measure_space(p->dir, SPACE_OTHER, 0, p->after);
	for (size_t i = 0; i < SPACE_KINDS; i++)
		print_space_row(p->name, space_names[i], p->before[i], p->after[i], out);
	if (p->archive_before != QUOTA_NONE && archive_after != QUOTA_NONE)
		print_space_row(p->name, "archive", p->archive_before, archive_after, out);
}

static int run_compact(const struct args *a)
{
	struct compacted_partition all[PARTITIONS_MAX];
	struct chosen_partitions chosen;
	struct fault why;
	size_t count = 0;
	int status = 0;

	if (!chosen_partitions_read(a->config, args_text(a, "--partition"), &chosen, &why))
		return command_failed(&why);
	for (size_t i = chosen.first; i < chosen.end; i++) {
		all[count] = (struct compacted_partition){ .name = chosen.all.names[i], .dir = chosen.all.at[i].dir };
		all[count].archived = config_is_set(a->config, "archive_url") ? &chosen.all.at[i] : NULL;
		ask_for_compaction(&all[count++]);
	}
	wait_for_compactions(all, count, a->out);
	printer_list(a->out, "sizes", space_columns);
	for (struct compacted_partition *p = all; p < all + count; p++) {
		if (p->failure.kind == FAULT_NONE) {
			print_space(p, a->out);
			continue;
		}
		(void)fault_context(&p->failure, "partition %s", p->name);
		status = command_failed(&p->failure);
	}
	return status;
}

/* clang-format off */
const struct cli_command roost_compact = {
	.name = "compact",
	.summary = "Make a running member's partitions as small as possible",
	.description = "The member does immediately, and without `compact_rate`, what it would do later in the "
	               "background. It packs all mail regardless of `journal_keep`, finishes a conversion, erases removed "
	               "mail, and returns free space to the file system. It continues to serve meanwhile. Another member "
	               "that is disconnected needs a snapshot afterwards. A new member first waits until it has all old mail.\n\n"
	               "With an archive, the master first archives the mail that is due, and rewrites the objects that "
	               "contain removed mail or use an older key. The row `archive` is not part of the total.\n\n"
	               "The command shows each step, and prints the sizes before and after. If you interrupt it, the "
	               "member stops after the current step.",
	.example = "roost compact -C /etc/roost/backenda1.conf",
	.manual = "cluster.md",
	.options = OPTIONS(OPTION_PARTITION, OPTION_JSON, OPTION_CONFIG),
	.config = INSTALLED_MEMBER,
	.effect = COMMAND_LOCAL,
	.run_with_status = run_compact,
};
/* clang-format on */
