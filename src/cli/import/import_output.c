/* import_output.c - puts the lines of the import's report in order.
 *
 * The lines of the first unfinished user are printed immediately, and all others wait in memory. A run that changes
 * something also appends the waiting lines to a file in the state's directory, which only a kill leaves behind. */
#include "import_output.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "arena_grow.h"
#include "file.h"
#include "order.h"
#include "thread.h"

#define MAX_WAITING_BYTES (64u << 20) /* beyond this, the waiting lines are printed out of turn */
#define MAX_URGENT_LINES 20           /* for one line of progress */

struct report_section {
	const char *name;
	struct buffer lines, decisions;
	bool is_finished;
};

static struct {
	const struct import_job *job;
	struct arena arena;
	struct report_section *users;     /* in the order of the job's accounts */
	struct report_section **sections; /* the users by name, and then the shared folders */
	size_t count, cap, current;
	struct map shares;           /* their sections, by name */
	struct map decided;          /* the decisions so far, because a switch finds them twice */
	struct map common;           /* the decisions that users may share: a map of their names, by line */
	struct buffer run_decisions; /* those that concern no single user */
	struct buffer urgent;
	size_t urgent_count, waiting_bytes;
	const char *copy_path; /* of the file with the waiting lines; NULL until one has waited */
	int copy_fd;
} report;

static pthread_mutex_t report_lock = PTHREAD_MUTEX_INITIALIZER;
static sigset_t ending_signals;

static int compare_sections(const void *a, const void *b)
{
	const struct report_section *x = *(struct report_section *const *)a, *y = *(struct report_section *const *)b;

	return strcmp(x->name, y->name);
}

static void print_and_free(struct buffer *lines)
{
	if (lines->n > 0)
		(void)fwrite(lines->p, 1, lines->n, stdout);
	buffer_fini(lines);
}

static void print_section(struct report_section *s)
{
	report.waiting_bytes -= s->lines.n;
	print_and_free(&s->lines);
}

static void print_waiting_lines(void)
{
	const size_t users = report.job->account_count;

	qsort(report.sections + users, report.count - users, sizeof(*report.sections), compare_sections);
	for (size_t i = 0; i < report.count; i++)
		print_section(report.sections[i]);
}

static void print_common_decisions(void)
{
	struct bytes *lines = arena_array(&report.arena, report.common.n + 1, sizeof(*lines));
	size_t count = 0;

	MAP_EACH (entry, &report.common)
		lines[count++] = entry.key;
	qsort(lines, count, sizeof(*lines), order_bytes);
	for (size_t i = 0; i < count; i++) {
		struct map *users = map_get(&report.common, lines[i]);

		(void)printf("%s: %.*s\n", import_report_names(&report.arena, users), BYTES_FMT(lines[i]));
		map_fini(users);
	}
	map_fini(&report.common);
}

static void print_decisions(void)
{
	if (report.decided.n + report.common.n > 0)
		(void)printf("\nTo decide:\n");
	for (size_t i = 0; i < report.count; i++)
		print_and_free(&report.sections[i]->decisions);
	print_common_decisions();
	print_and_free(&report.run_decisions);
	if (fflush(stdout) == 0 && !ferror(stdout) && report.copy_path != NULL)
		(void)unlink(report.copy_path);
}

/* The lock stays taken, so that the other threads add nothing. A second signal ends the process immediately. */
static void *wait_for_signal(void *arg)
{
	int number;

	(void)arg;
	if (sigwait(&ending_signals, &number) != 0)
		return NULL;
	(void)pthread_sigmask(SIG_UNBLOCK, &ending_signals, NULL);
	(void)pthread_mutex_lock(&report_lock);
	if (report.job != NULL) {
		print_waiting_lines();
		print_decisions();
	}
	(void)raise(number);
	return NULL;
}

static void watch_signals(void)
{
	static const int numbers[] = { SIGINT, SIGTERM, SIGHUP };

	(void)sigemptyset(&ending_signals);
	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
		struct sigaction action;

		/* nohup ignores SIGHUP. */
		if (sigaction(numbers[i], NULL, &action) == 0 && action.sa_handler == SIG_DFL)
			(void)sigaddset(&ending_signals, numbers[i]);
	}
	if (thread_start(NULL, "import signals", wait_for_signal, NULL, NULL))
		(void)pthread_sigmask(SIG_BLOCK, &ending_signals, NULL);
}

void import_output_begin(const struct import_job *j)
{
	report.job = j;
	report.count = j->account_count;
	report.cap = report.count + 1;
	report.users = arena_array(&report.arena, report.cap, sizeof(*report.users));
	report.sections = arena_array(&report.arena, report.cap, sizeof(*report.sections));
	for (size_t i = 0; i < report.count; i++) {
		report.users[i] = (struct report_section){ .name = j->accounts[i].old_name };
		report.sections[i] = &report.users[i];
	}
	qsort(report.sections, report.count, sizeof(*report.sections), compare_sections);
	watch_signals();
}

static struct report_section *section_of(const struct import_account *account)
{
	struct report_section *s;

	if (account->share == NULL)
		return &report.users[account - report.job->accounts];
	s = map_get(&report.shares, bytes_of(account->shown));
	if (s != NULL)
		return s;
	s = arena_zalloc(&report.arena, sizeof(*s));
	s->name = arena_str(&report.arena, bytes_of(account->shown));
	(void)map_put(&report.shares, bytes_of(s->name), s);
	report.sections = arena_grow(&report.arena, report.sections, report.count, &report.cap, sizeof(s));
	report.sections[report.count++] = s;
	return s;
}

/* A check changes nothing, and the next one has the same lines. The report does not depend on this file. */
static void keep_copy(struct bytes line)
{
	struct fault ignored;

	if (report.job->task == IMPORT_CHECK)
		return;
	if (report.copy_path == NULL) {
		report.copy_path = arena_printf(&report.arena, "%s/report.%ld", report.job->state, (long)getpid());
		(void)file_make_dirs(report.job->state, 0700, &ignored);
		report.copy_fd = file_open(report.copy_path, O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW, 0600,
		                           &ignored);
	}
	if (report.copy_fd >= 0)
		(void)dprintf(report.copy_fd, "%.*s\n", BYTES_FMT(line));
}

static void add_decision(const struct import_account *account, struct bytes line)
{
	if (map_put(&report.decided, line, &report) != NULL)
		return;
	buffer_addf(account != NULL ? &section_of(account)->decisions : &report.run_decisions, "%.*s\n",
	            BYTES_FMT(line));
	keep_copy(line);
}

static void add_line(struct report_section *s, bool is_urgent, struct bytes line)
{
	if (report.current < report.job->account_count && s == report.sections[report.current]) {
		(void)printf("%.*s\n", BYTES_FMT(line));
		return;
	}
	buffer_addf(&s->lines, "%.*s\n", BYTES_FMT(line));
	report.waiting_bytes += line.n + 1;
	keep_copy(line);
	if (is_urgent && ++report.urgent_count <= MAX_URGENT_LINES)
		buffer_addf(&report.urgent, "so far: %.*s\n", BYTES_FMT(line));
	if (report.waiting_bytes > MAX_WAITING_BYTES)
		print_waiting_lines();
}

void import_output_add(const struct import_account *account, enum import_line kind, struct bytes line)
{
	(void)pthread_mutex_lock(&report_lock);
	if (report.job == NULL)
		(void)printf("%.*s\n", BYTES_FMT(line));
	else if (kind == IMPORT_LINE_DECISION)
		add_decision(account, line);
	else
		add_line(section_of(account), kind == IMPORT_LINE_URGENT, line);
	(void)pthread_mutex_unlock(&report_lock);
}

void import_output_add_common(struct bytes user, struct bytes line)
{
	struct map *users;

	(void)pthread_mutex_lock(&report_lock);
	users = map_get(&report.common, line);
	if (users == NULL) {
		users = arena_zalloc(&report.arena, sizeof(*users));
		(void)map_put(&report.common, line, users);
		keep_copy(line);
	}
	(void)map_put(users, user, &report);
	(void)pthread_mutex_unlock(&report_lock);
}

void import_output_finish_user(const struct import_account *account)
{
	(void)pthread_mutex_lock(&report_lock);
	section_of(account)->is_finished = true;
	while (report.current < report.job->account_count && report.sections[report.current]->is_finished) {
		if (++report.current < report.job->account_count)
			print_section(report.sections[report.current]);
	}
	/* The urgent lines have been printed in their place. */
	if (report.waiting_bytes == 0) {
		buffer_clear(&report.urgent);
		report.urgent_count = 0;
	}
	(void)pthread_mutex_unlock(&report_lock);
}

void import_output_show_urgent(void)
{
	(void)pthread_mutex_lock(&report_lock);
	if (report.urgent_count > MAX_URGENT_LINES)
		buffer_addf(&report.urgent, "so far: %zu more such lines\n", report.urgent_count - MAX_URGENT_LINES);
	(void)fprintf(stderr, "%.*s", BYTES_FMT(buffer_bytes(&report.urgent)));
	buffer_clear(&report.urgent);
	report.urgent_count = 0;
	(void)pthread_mutex_unlock(&report_lock);
}

void import_output_flush(void)
{
	(void)pthread_mutex_lock(&report_lock);
	print_waiting_lines();
	(void)pthread_mutex_unlock(&report_lock);
}

void import_output_end(void)
{
	(void)pthread_mutex_lock(&report_lock);
	print_decisions();
	if (report.copy_path != NULL)
		file_close(&report.copy_fd);
	map_fini(&report.shares);
	map_fini(&report.decided);
	buffer_fini(&report.urgent);
	arena_fini(&report.arena);
	report.job = NULL;
	(void)pthread_mutex_unlock(&report_lock);
}
