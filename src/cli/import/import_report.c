/* import_report.c - the lines of the import's report. import_output.c puts them in order. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "import_output.h"

#include "differences.h"
#include "order.h"

#define MAX_LISTED_NAMES 50
#define MAX_REPEATED_FAILURES 5 /* of one user, among the decisions */

static void replace_control_characters(struct buffer *line)
{
	for (size_t i = 0; i < line->n; i++)
		line->p[i] = line->p[i] < ' ' || line->p[i] == 0x7f ? '?' : line->p[i];
}

/* LABEL may be empty. IS_FINDING: the line makes the user incomplete. */
static void report_line(const struct import_user *u, const struct import_folder *f, const char *label, bool is_finding,
                        enum import_line kind, struct bytes text)
{
	struct buffer line = { 0 };
	size_t subject;

	buffer_add_str(&line, u->account->shown);
	if (f != NULL && u->account->share == NULL)
		buffer_addf(&line, ": %s", f->shown);
	subject = line.n;
	buffer_addf(&line, ": %s%.*s", u->job->out != NULL ? "" : label, BYTES_FMT(text));
	replace_control_characters(&line);
	if (u->job->out == NULL)
		import_output_add(u->account, kind, buffer_bytes(&line));
	else if (is_finding)
		differences_add(u->job->out, bytes_make(line.p, subject), "%.*s",
		                BYTES_FMT(bytes_from(buffer_bytes(&line), subject + 2)));
	buffer_fini(&line);
}

__attribute__((format(printf, 4, 0))) static void report_remark(const struct import_user *u,
                                                                const struct import_folder *f, enum import_line kind,
                                                                const char *fmt, va_list ap)
{
	struct buffer text = { 0 };

	buffer_vaddf(&text, fmt, ap);
	report_line(u, f, "", false, kind, buffer_bytes(&text));
	buffer_fini(&text);
}

void import_note(const struct import_user *u, const struct import_folder *f, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	report_remark(u, f, IMPORT_LINE_NOTE, fmt, ap);
	va_end(ap);
}

void import_note_delay(const struct import_user *u, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	report_remark(u, NULL, IMPORT_LINE_URGENT, fmt, ap);
	va_end(ap);
}

void import_decision(const struct import_user *u, const struct import_folder *f, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	report_remark(u, f, IMPORT_LINE_DECISION, fmt, ap);
	va_end(ap);
}

void import_job_decision(const struct import_job *j, const char *fmt, ...)
{
	struct buffer line = { 0 };
	va_list ap;

	va_start(ap, fmt);
	buffer_vaddf(&line, fmt, ap);
	va_end(ap);
	replace_control_characters(&line);
	if (j->out == NULL)
		import_output_add(NULL, IMPORT_LINE_DECISION, buffer_bytes(&line));
	buffer_fini(&line);
}

void import_difference(struct import_user *u, const struct import_folder *f, const char *fmt, ...)
{
	const bool counts = !u->is_switched || !u->is_in_roost || u->job->out != NULL;
	struct buffer text = { 0 };
	va_list ap;

	va_start(ap, fmt);
	buffer_vaddf(&text, fmt, ap);
	va_end(ap);
	report_line(u, f, counts ? "DIFFERS: " : "changed since the switch: ", counts, IMPORT_LINE_NOTE,
	            buffer_bytes(&text));
	import_count(u, IMPORT_DIFFERENCES, counts);
	buffer_fini(&text);
}

void import_exposure(struct import_user *u, const struct import_folder *f, const char *text)
{
	report_line(u, f, "DIFFERS: ", true, IMPORT_LINE_NOTE, bytes_of(text));
	import_count(u, IMPORT_DIFFERENCES, 1);
	import_decision(u, f, "%s", text);
}

void import_common_decision(const struct import_user *u, const struct import_folder *f, const char *text)
{
	struct buffer line = { 0 }, name = { 0 };

	buffer_addf(&line, "%s: %s", f->shown, text);
	buffer_add_str(&name, u->account->shown);
	replace_control_characters(&line);
	replace_control_characters(&name);
	if (u->job->out == NULL)
		import_output_add_common(buffer_bytes(&name), buffer_bytes(&line));
	buffer_fini(&line);
	buffer_fini(&name);
}

void import_count(struct import_user *u, enum import_count what, uint64_t n)
{
	u->counts[what] += n;
	u->account->counts[what] += n;
	u->job->counts[what] += n;
}

void import_problem(struct import_user *u, const struct import_folder *f)
{
	report_line(u, f, "FAILED: ", true, IMPORT_LINE_URGENT, bytes_of(u->why.what));
	import_count(u, IMPORT_PROBLEMS, 1);
	/* The lower case keeps the number of lines with FAILED equal to the number of failures. */
	if (u->account->counts[IMPORT_PROBLEMS] <= MAX_REPEATED_FAILURES)
		import_decision(u, f, "failed: %s", u->why.what);
	else
		import_decision(u, NULL, "has more failures, which are listed above");
}

void import_unread_setting(struct import_user *u, const struct import_folder *f, const char *command)
{
	(void)fault_context(&u->why, "%s", command);
	if (u->is_checking && !u->is_switched)
		import_problem(u, f);
	else
		import_note(u, f, "%s", u->why.what);
	/* Dovecot cannot count the quota then, whether or not the import skips that folder. */
	for (size_t i = 0; i < u->folder_count; i++) {
		if (import_folders_is_dovecot_file(&u->folders[i]))
			import_decision(u, NULL,
			                "%s may fail because Dovecot lists its files as folders: " STAT_DIRS_ADVICE,
			                command);
	}
}

const char *import_report_names(struct arena *a, const struct map *names)
{
	struct bytes *sorted = arena_array(a, names->n + 1, sizeof(*sorted));
	struct buffer text = { 0 };
	size_t count = 0;

	MAP_EACH (entry, names)
		sorted[count++] = entry.key;
	qsort(sorted, count, sizeof(*sorted), order_bytes);
	for (size_t i = 0; i < count && i < MAX_LISTED_NAMES; i++)
		buffer_addf(&text, "%s%.*s", i > 0 ? ", " : "", BYTES_FMT(sorted[i]));
	if (count > MAX_LISTED_NAMES)
		buffer_addf(&text, " and %zu others", count - MAX_LISTED_NAMES);
	return arena_adopt_str(a, &text);
}

static const char *describe_counts(struct arena *a, const uint64_t *n, bool has_copied, bool has_checked)
{
	struct buffer text = { 0 };

	if (has_copied)
		buffer_addf(&text,
		            "%" PRIu64 " copied (%.1f MB), %" PRIu64 " with new UIDs, %" PRIu64
		            " with changed flags, %" PRIu64 " removed, ",
		            n[IMPORT_COPIED], (double)n[IMPORT_BYTES] / 1e6, n[IMPORT_RENUMBERED], n[IMPORT_REFLAGGED],
		            n[IMPORT_REMOVED]);
	if (has_checked)
		buffer_addf(&text, "%" PRIu64 " checked (%.1f MB), %" PRIu64 " different, ", n[IMPORT_CHECKED],
		            (double)n[IMPORT_CHECKED_BYTES] / 1e6, n[IMPORT_DIFFERENCES]);
	buffer_addf(&text, "%" PRIu64 " failed", n[IMPORT_PROBLEMS]);
	return arena_adopt_str(a, &text);
}

static void print_job_counts(FILE *to, const struct import_job *j, size_t users, const char *state)
{
	uint64_t counts[IMPORT_COUNTS];
	struct arena a = { 0 };

	for (size_t i = 0; i < IMPORT_COUNTS; i++)
		counts[i] = j->counts[i];
	(void)fprintf(to, "%zu of %zu users %s: %s\n", users, j->account_count, state,
	              describe_counts(&a, counts, j->task != IMPORT_CHECK, j->is_checking));
	arena_fini(&a);
}

void import_report_user(const struct import_user *u)
{
	struct arena a = { 0 };

	import_note(u, NULL, "%s", describe_counts(&a, u->account->counts, !u->is_checking, u->is_checking));
	arena_fini(&a);
}

void import_report_last_line(const struct import_user *u)
{
	if (u->job->out == NULL)
		import_output_finish_user(u->account);
}

void import_report_progress(const struct import_job *j)
{
	import_output_show_urgent();
	print_job_counts(stderr, j, j->done, "so far");
}

static const char *advice_for_incomplete(const struct import_job *j)
{
	if (j->counts[IMPORT_DIFFERENCES] == 0)
		return "not everything was imported: see the lines with FAILED, and run it again";
	return "not everything is in Roost as it is at the source: see the lines with DIFFERS and FAILED. An import copies "
	       "the source's changes, and with --mirror it also undoes those in Roost";
}

bool import_report_end(const struct import_job *j)
{
	struct arena arena = { 0 };
	struct bytes *names = arena_array(&arena, j->account_count + 1, sizeof(*names));
	struct map unswitched = { 0 };
	size_t count = 0;

	for (const struct import_account *a = j->accounts; a < j->accounts + j->account_count; a++) {
		if (!a->is_complete)
			names[count++] = bytes_of(a->shown);
		if (j->task == IMPORT_SWITCH && !a->is_switched)
			(void)map_put(&unswitched, bytes_of(a->shown), &unswitched);
	}
	qsort(names, count, sizeof(*names), order_bytes);
	for (size_t i = 0; i < count; i++)
		(void)printf("incomplete%s: %.*s\n", map_get(&unswitched, names[i]) != NULL ? ", and not switched" : "",
		             BYTES_FMT(names[i]));
	print_job_counts(stdout, j, j->account_count - count, "complete");
	if (count > 0)
		(void)fprintf(stderr, "roost import: %s\n", advice_for_incomplete(j));
	map_fini(&unswitched);
	arena_fini(&arena);
	return count == 0;
}
