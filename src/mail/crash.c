/* crash.c - the handler uses the connection's ordinary functions, which are not async-signal-safe. The process ends in
 * any case, and an alarm ends it if the crashed thread holds a lock that they need. */
#include "crash.h"

#include <signal.h>
#include <time.h>
#include <unistd.h>

#include "log.h"
#include "mail_client.h"

#define REPORT_DEADLINE_S 2
#define LOOP_PATIENCE_MS 1000 /* how long a pool thread waits for the client's loop */

static const int crash_signals[] = { SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV };
#define SIGNAL_COUNT (sizeof(crash_signals) / sizeof(crash_signals[0]))

static struct sigaction former_actions[SIGNAL_COUNT];
static _Thread_local struct crash_suspect thread_suspect;

/* Outlives the handler, since the loop may run late. */
static _Thread_local struct crash_report {
	struct crash_suspect suspect;
	atomic_bool is_done;
} thread_report;

struct crash_suspect crash_enter(struct shard *shard, uint64_t client)
{
	const struct crash_suspect outer = thread_suspect;

	thread_suspect = (struct crash_suspect){ shard, client };
	return outer;
}

void crash_leave(struct crash_suspect outer)
{
	thread_suspect = outer;
}

/* loop_fn on the client's loop. */
static void send_report(void *arg)
{
	struct crash_report *r = arg;
	const struct client *c = map_get_u64(&r->suspect.shard->clients, r->suspect.client);
	struct intent_origin origin = { 0 };

	if (c != NULL && c->class->crash_reply != NULL) {
		if (c->class->writes_whole_replies)
			conn_mark_boundary(c->conn);
		conn_write_last(c->conn, bytes_of(c->class->crash_reply));
		c->class->describe(c, &origin);
		log_event(LOG_ERROR, "backend.command.crashed", LOG_U64("conn", c->id), LOG_BYTES("user", origin.user),
		          LOG_BYTES("command", origin.via));
	}
	atomic_store(&r->is_done, true);
}

static void report_suspect(void)
{
	const struct timespec one_ms = { .tv_nsec = 1000000 };
	const unsigned former_alarm = alarm(REPORT_DEADLINE_S);
	struct loop *loop = thread_suspect.shard->loop;

	thread_report.suspect = thread_suspect;
	thread_suspect.shard = NULL; /* the report may crash, too */
	if (loop == loop_current())
		send_report(&thread_report);
	else
		loop_post(loop, send_report, &thread_report);
	for (unsigned ms = 0; ms < LOOP_PATIENCE_MS && !atomic_load(&thread_report.is_done); ms++)
		(void)nanosleep(&one_ms, NULL);
	log_drain();
	(void)alarm(former_alarm);
}

static void on_crash(int signo, siginfo_t *info, void *context)
{
	(void)context;
	if (thread_suspect.shard != NULL)
		report_suspect();
	if (signo == SIGABRT) {
		log_drain();
		(void)signal(signo, SIG_DFL);
	}
	for (size_t i = 0; signo != SIGABRT && i < SIGNAL_COUNT; i++) {
		if (crash_signals[i] == signo)
			(void)sigaction(signo, &former_actions[i], NULL);
	}
	/* A fault repeats when the handler returns, but a signal that was sent does not. */
	if (info->si_code <= 0)
		(void)raise(signo);
}

void crash_install(void)
{
	const struct sigaction action = { .sa_sigaction = on_crash, .sa_flags = SA_SIGINFO | SA_ONSTACK };

	for (size_t i = 0; i < SIGNAL_COUNT; i++)
		(void)sigaction(crash_signals[i], &action, &former_actions[i]);
}
