/* witness_process.c - the witness: it waits until the backend has ended, whatever ended it, shows its followers the
 * secret, and ends.
 *
 * It outlives the signals by which a supervisor or a terminal ends all processes of a service in order: the backend
 * ends it then. Until the backend has ended it uses no thread, timer or connection. */
#include <openssl/crypto.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "buffer.h"
#include "conn.h"
#include "process_end.h"
#include "witness.h"
#include "witness_process.h"

/* After a lease nobody waits for it any more. */
#define DIAL_MS 2000
#define END_S 5

struct telling {
	struct loop *loop;
	struct buffer words; /* what each is told */
	unsigned open;       /* connections */
};

static void on_ready(struct conn *c, void *arg)
{
	const struct telling *t = arg;

	conn_write(c, buffer_bytes(&t->words));
	conn_close(c);
}

static void on_closed(struct conn *c, void *arg, const struct fault *why)
{
	struct telling *t = arg;

	(void)c;
	(void)why;
	if (--t->open == 0)
		loop_stop(t->loop);
}

static const struct conn_events events = { .on_ready = on_ready, .on_closed = on_closed };

/* ADDRESSES, one a line. */
static void tell_all(struct telling *t, struct bytes addresses, struct tls_context *tls)
{
	while (addresses.n > 0) {
		char *address = bytes_to_str(bytes_cut(&addresses, '\n'));

		t->open++;
		(void)conn_dial(t->loop, address, tls, DIAL_MS, &events, t);
		free(address);
	}
	if (t->open > 0)
		loop_run(t->loop);
}

static void read_pipe(struct buffer *to)
{
	char piece[4096];
	ssize_t n;

	while ((n = read(WITNESS_PIPE, piece, sizeof(piece))) > 0)
		buffer_add(to, bytes_make(piece, (size_t)n));
}

int witness_main(int argc, char **argv)
{
	struct pollfd process = { .fd = WITNESS_PROCESS, .events = POLLIN };
	struct telling t = { 0 };
	struct tls_context *tls = NULL;
	struct buffer given = { 0 };
	struct fault why;

	(void)prctl(PR_SET_NAME, "roost-witness");
	(void)signal(SIGTERM, SIG_IGN);
	(void)signal(SIGINT, SIG_IGN);
	(void)signal(SIGHUP, SIG_IGN);
	if (argc < 3)
		return 2;
	while (poll(&process, 1, -1) <= 0)
		;
	if ((process.revents & POLLIN) == 0)
		return 1;
	(void)alarm(END_S);
	read_pipe(&given);
	if (given.n <= WITNESS_SECRET || (t.loop = loop_new(&why)) == NULL)
		return 0; /* there was no follower */
	if (strcmp(argv[2], WITNESS_TLS) == 0 && (tls = tls_client_new(argc > 3 ? argv[3] : NULL, &why)) == NULL)
		return 1;
	process_end_write(&t.words, bytes_sub(buffer_bytes(&given), 0, WITNESS_SECRET));
	tell_all(&t, bytes_from(buffer_bytes(&given), WITNESS_SECRET), tls);
	_exit(0);
}
