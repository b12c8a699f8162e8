/* crash_note.c - writes the note of a crash. Its first line needs neither the heap nor a lock. The scopes' functions
 * are not async-signal-safe, so they run afterwards, and an alarm ends the process if they block. */
#include "crash_note.h"

#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include "clock.h"
#include "log.h"
#include "suspect.h"
#include "utf8.h"

#define NOTE_DEADLINE_S 2
#define MAX_NOTED_INPUTS 4
#define MAX_NOTED_TEXT 160

static const struct {
	int number;
	const char *name;
} crash_signals[] = {
	{ SIGABRT, "SIGABRT" }, { SIGBUS, "SIGBUS" }, { SIGFPE, "SIGFPE" }, { SIGILL, "SIGILL" }, { SIGSEGV, "SIGSEGV" }
};
#define SIGNAL_COUNT (sizeof(crash_signals) / sizeof(crash_signals[0]))

static struct sigaction former_actions[SIGNAL_COUNT];
static const char *crash_note_path;
static _Atomic uint64_t cleared_version;

struct note_line {
	char text[4096];
	size_t length;
};

__attribute__((format(printf, 2, 3))) static void add_to_note(struct note_line *l, const char *format, ...)
{
	const size_t room = sizeof(l->text) - l->length;
	va_list args;
	int n;

	va_start(args, format);
	n = vsnprintf(l->text + l->length, room, format, args);
	va_end(args);
	if (n > 0 && (size_t)n < room)
		l->length += (size_t)n;
}

static void add_text_to_note(struct note_line *l, struct bytes text)
{
	const size_t length = utf8_valid_prefix(bytes_sub(text, 0, MAX_NOTED_TEXT));

	for (const uint8_t *c = text.p; length > 0 && c < text.p + length; c++)
		add_to_note(l, "%s%c", *c == '"' || *c == '\\' ? "\\" : "", *c < ' ' || *c == 0x7f ? '?' : *c);
}

static void add_inputs_to_note(struct note_line *l, const struct suspect_scope *scope)
{
	static const char *const kinds[] = { [SUSPECT_COMMAND] = "command",
		                             [SUSPECT_DELIVERY] = "delivery",
		                             [SUSPECT_MESSAGE] = "message",
		                             [SUSPECT_SCRIPT] = "script",
		                             [SUSPECT_JOB] = "job" };
	uint64_t noted[MAX_NOTED_INPUTS];

	for (size_t count = 0; scope != NULL && count < MAX_NOTED_INPUTS; scope = scope->outer) {
		const struct suspect *s = scope->suspect;
		bool is_new = s != NULL && s->key != 0;

		for (size_t i = 0; is_new && i < count; i++)
			is_new = noted[i] != s->key;
		if (!is_new)
			continue;
		add_to_note(l, "%s{\"id\":\"%016" PRIx64 "\",\"kind\":\"%s\",\"user\":\"", count > 0 ? "," : "", s->key,
		            kinds[s->kind]);
		add_text_to_note(l, s->user);
		add_to_note(l, "\",\"what\":\"");
		add_text_to_note(l, s->what);
		if (s->uid != 0)
			add_to_note(l, " UID %" PRIu32, s->uid);
		add_to_note(l, "\"}");
		noted[count++] = s->key;
	}
}

static bool write_note_line(int fd, const char *cause, const struct suspect_scope *scope)
{
	const int64_t now_us = clock_wall_us();
	struct note_line l = { .length = 0 };

	add_to_note(&l,
	            "{\"id\":\"%" PRId64 ".%d\",\"time\":%" PRId64 ",\"cause\":\"%s\",\"cleared\":%" PRIu64
	            ",\"inputs\":[",
	            now_us, (int)getpid(), now_us / 1000000, cause, atomic_load(&cleared_version));
	add_inputs_to_note(&l, scope);
	add_to_note(&l, "]}\n");
	return write(fd, l.text, l.length) == (ssize_t)l.length;
}

static void report_crash_to_client(void)
{
	struct suspect_scope *s = suspect_innermost();

	while (s != NULL && s->report == NULL)
		s = s->outer;
	if (s != NULL)
		s->report(s);
}

static void note_crash(const char *signal_name, bool is_from_outside)
{
	bool is_same_step, has_more = false;
	const bool has_hung = suspect_has_hung(&is_same_step);
	const char *cause = has_hung ? "hang" : is_from_outside ? "signal from outside" : signal_name;
	struct suspect_scope *blamed = (has_hung ? is_same_step : !is_from_outside) ? suspect_innermost() : NULL;
	const int fd = open(crash_note_path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

	(void)write_note_line(fd, cause, blamed);
	report_crash_to_client();
	for (struct suspect_scope *s = blamed; s != NULL; s = s->outer) {
		if (s->complete != NULL) {
			s->complete(s);
			has_more = true;
		}
	}
	if (has_more)
		(void)write_note_line(fd, cause, blamed);
	if (fd >= 0) {
		(void)fdatasync(fd);
		(void)close(fd);
	}
}

static void on_crash(int signo, siginfo_t *info, void *context)
{
	static _Atomic pid_t first_thread;
	const unsigned former_alarm = alarm(NOTE_DEADLINE_S);
	const bool was_sent = info->si_code <= 0;
	pid_t first = 0;
	size_t row = 0;

	while (crash_signals[row].number != signo)
		row++;
	if (atomic_compare_exchange_strong(&first_thread, &first, gettid())) {
		note_crash(crash_signals[row].name, was_sent && info->si_pid != getpid());
	} else if (first != gettid()) {
		report_crash_to_client();
		(void)sleep(NOTE_DEADLINE_S); /* the first thread ends the process when it has written the note */
	}
	log_drain();
	(void)alarm(former_alarm);
	if (signo == SIGABRT || was_sent)
		(void)signal(signo, SIG_DFL);
	else
		(void)sigaction(signo, &former_actions[row], NULL);
	/* A fault repeats when the handler returns, but a signal that was sent does not. */
	if (was_sent)
		(void)raise(signo);
}

void crash_note_install(const char *path)
{
	const struct sigaction action = { .sa_sigaction = on_crash, .sa_flags = SA_SIGINFO | SA_ONSTACK };
	const bool is_installed = crash_note_path != NULL;

	crash_note_path = path;
	for (size_t i = 0; !is_installed && i < SIGNAL_COUNT; i++)
		(void)sigaction(crash_signals[i].number, &action, &former_actions[i]);
}

void crash_note_set_cleared(uint64_t version)
{
	cleared_version = version;
}
