/* log_out.c - the way of a line to standard error, or to syslog. Where no syslog listens, standard error gets it.
 *
 * A tool writes it by one write(). A daemon has called log_detach(): whoever reads the log may hang (a stuck journal, a
 * container's log member, a terminal, a dead disk), and nobody who serves mail may hang with it.
 *
 * 1. Where the system can write without waiting, to a socket or a pipe, the calling thread does so: the line is out
 * when log_event() returns, and no other thread is needed.
 * 2. What is not taken, and every line to a file or terminal, goes into a bounded queue, which one thread writes. The
 *    caller waits for its line, log_patience_ms at most; after one line that took longer nobody waits until the queue
 * is empty. So a crash loses nothing that was logged before it, unless the reader was behind.
 * 3. What the queue has no room for is counted. The count is a line of its own, log.lines.lost, in the place of what is
 *    missing. Lines that could not be written (a full disk) count, too.
 *
 * Lines stay in order, and whole: each is one write(), also where several daemons share a pipe.
 *
 * BUGS: A failed assertion of the C library's is written by a plain write(), which waits for a reader that hangs. */
#include "log_private.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "alloc.h"
#include "clock.h"
#include "list.h"
#include "thread.h"

#define LOG_QUEUE_MAX (512u * 1024)
#define GATHER_MS 10

struct line {
	struct list in_queue;
	struct buffer text;
	uint64_t lost; /* if it cannot be written, so many lines are missing: itself, or those that it counts */
};

enum way { WAY_THREAD, WAY_SOCKET, WAY_PIPE, WAY_SYSLOG };

int log_drain_idle_ms = 1000;
int log_patience_ms = 50;

static atomic_bool is_detached;
static enum way way;
static int pipe_fd = -1; /* the same pipe as standard error, opened once more so that it can be non-blocking */

/* Guards all below; never held while something may wait. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t line_came, line_went;
static struct list queue = { &queue, &queue };
static size_t queued_bytes;
static uint64_t lost_lines;
static bool has_deferred, is_gathering; /* after a deferred line, the thread looks for more without being woken */
static bool is_behind;                  /* the reader: nobody waits for it */

/* Lines that were put into the queue, and of these those that were written or could not be. A signal handler reads
 * them, too. */
static _Atomic uint64_t lines_in, lines_done;

/* Write what the system takes without waiting; the rest stays in TEXT. */
static void write_now(struct buffer *text)
{
	if (way == WAY_SYSLOG) {
		if (log_target_send(buffer_bytes(text), false))
			buffer_clear(text);
		return;
	}
	while (text->n > 0) {
		ssize_t n = -1;

		if (way == WAY_SOCKET)
			n = send(STDERR_FILENO, text->p, text->n, MSG_DONTWAIT | MSG_NOSIGNAL);
		else if (way == WAY_PIPE)
			n = write(pipe_fd, text->p, text->n);
		if (n < 0 && errno == EINTR && way != WAY_THREAD)
			continue;
		if (n < 0)
			return;
		buffer_drop_front(text, (size_t)n);
	}
}

static thread_local bool is_deferred;

void log_set_deferred(bool is_on)
{
	is_deferred = is_on;
}

/* Take TEXT over, with the lock held. */
static void put(struct buffer *text, uint64_t lost)
{
	struct line *line;

	if (atomic_load(&lines_in) == atomic_load(&lines_done))
		write_now(text);
	if (text->n == 0) {
		buffer_fini(text);
		return;
	}
	line = must_calloc(1, sizeof(*line));
	line->text = *text;
	line->lost = lost;
	queued_bytes += text->n;
	list_push(&queue, &line->in_queue);
	(void)atomic_fetch_add(&lines_in, 1);
	has_deferred = has_deferred || is_deferred;
	if (!is_deferred || !is_gathering)
		(void)pthread_cond_signal(&line_came);
}

static void put_count_of_lost(void)
{
	struct buffer text = { 0 };
	uint64_t lost = lost_lines;

	log_compose(LOG_WARNING, "log.lines.lost",
	            (const struct log_field[]){ LOG_U64("count", lost), { .key = NULL } }, &text);
	lost_lines = 0;
	put(&text, lost);
}

static void wait_for_line(uint64_t number)
{
	struct timespec until = clock_deadline((uint64_t)log_patience_ms);

	while (!is_behind && atomic_load(&lines_done) < number) {
		if (pthread_cond_timedwait(&line_went, &lock, &until) != 0)
			is_behind = atomic_load(&lines_done) < number;
	}
}

static thread_local bool is_bulk;

void log_set_bulk(void)
{
	is_bulk = true;
}

void log_out(struct buffer *line)
{
	if (!atomic_load(&is_detached)) {
		/* Nobody can be told if standard error is gone. */
		if (write(STDERR_FILENO, line->p, line->n) < 0)
			(void)0;
		buffer_fini(line);
		return;
	}
	(void)pthread_mutex_lock(&lock);
	if (queued_bytes + line->n > (is_bulk ? LOG_QUEUE_MAX / 2 : LOG_QUEUE_MAX)) {
		lost_lines++;
		buffer_fini(line);
	} else {
		if (lost_lines > 0)
			put_count_of_lost();
		put(line, 1);
		if (is_bulk || is_deferred ? queued_bytes > LOG_QUEUE_MAX / 8 : way == WAY_THREAD)
			wait_for_line(atomic_load(&lines_in));
	}
	(void)pthread_mutex_unlock(&lock);
}

/* Waits as long as it takes. False: it cannot be written. */
static bool write_all(struct bytes text)
{
	if (way == WAY_SYSLOG && log_target_send(text, true))
		return true;
	while (text.n > 0) {
		ssize_t n = write(STDERR_FILENO, text.p, text.n);

		if (n < 0 && errno == EAGAIN) {
			/* Who started us, or shares it with us, has made it non-blocking. */
			(void)nanosleep(&(struct timespec){ .tv_nsec = 10000000 }, NULL);
			continue;
		}
		if (n < 0 && errno != EINTR)
			return false;
		if (n > 0)
			text = bytes_sub(text, (size_t)n, text.n);
	}
	return true;
}

static void *run(void *arg)
{
	(void)arg;
	(void)pthread_mutex_lock(&lock);
	for (;;) {
		struct list *m = list_shift(&queue);
		struct line *line;
		bool ok;

		if (m == NULL) {
			const struct timespec until = clock_deadline(GATHER_MS);

			is_behind = false;
			is_gathering = has_deferred;
			has_deferred = false;
			if (is_gathering)
				(void)pthread_cond_timedwait(&line_came, &lock, &until);
			else
				(void)pthread_cond_wait(&line_came, &lock);
			continue;
		}
		line = LIST_OBJECT(m, struct line, in_queue);
		(void)pthread_mutex_unlock(&lock);
		ok = write_all(buffer_bytes(&line->text));
		(void)pthread_mutex_lock(&lock);
		queued_bytes -= line->text.n;
		lost_lines += ok ? 0 : line->lost;
		if (ok && lost_lines > 0 && list_is_empty(&queue))
			put_count_of_lost(); /* before log_drain() could take this line for the last one */
		(void)atomic_fetch_add(&lines_done, 1);
		(void)pthread_cond_broadcast(&line_went);
		buffer_fini(&line->text);
		free(line);
	}
	return NULL;
}

/* abort(), of an assertion that failed, say: what was logged before tells why. */
static void on_abort(int signo)
{
	log_drain();
	(void)signal(signo, SIG_DFL);
}

static void find_way(void)
{
	struct stat is;

	way = log_target_is_syslog() ? WAY_SYSLOG : WAY_THREAD;
	if (way == WAY_SYSLOG || fstat(STDERR_FILENO, &is) != 0)
		return;
	if (S_ISSOCK(is.st_mode))
		way = WAY_SOCKET;
	/* O_NONBLOCK on our own would be everybody's who shares it. This fails without /proc, or if another user made
	 * the pipe. */
	if (S_ISFIFO(is.st_mode) && (pipe_fd = open("/proc/self/fd/2", O_WRONLY | O_NONBLOCK | O_CLOEXEC)) >= 0)
		way = WAY_PIPE;
}

void log_detach(void)
{
	if (atomic_load(&is_detached))
		return;
	thread_cond_init(&line_came);
	thread_cond_init(&line_went);
	find_way();
	if (thread_start(NULL, "log", run, NULL, NULL)) {
		(void)signal(SIGABRT, on_abort);
		atomic_store(&is_detached, true);
	}
}

void log_drain(void)
{
	uint64_t done = atomic_load(&lines_done);

	for (int idle_ms = 0; done < atomic_load(&lines_in) && idle_ms < log_drain_idle_ms; idle_ms++) {
		uint64_t before = done;

		(void)nanosleep(&(struct timespec){ .tv_nsec = 1000000 }, NULL);
		done = atomic_load(&lines_done);
		if (done != before)
			idle_ms = 0;
	}
}
