/* probe.c - connect to the master's IMAP port, and see if it greets. */
#include "probe.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fe_link.h"

struct probe {
	struct list in_fe;
	struct frontend *fe;
	char server[LOCATIONS_SERVER_MAX], address[LOCATIONS_ADDRESS_MAX];
	struct conn *conn; /* NULL: the timer runs */
	struct timer *again;
	bool is_answered;
};

static void ask(void *arg);

static void probe_free(struct probe *p)
{
	if (p->conn != NULL) {
		conn_set_events(p->conn, NULL, NULL);
		conn_abort(p->conn);
	}
	timer_free(&p->again);
	list_remove(&p->in_fe);
	free(p);
}

static void on_ready(struct conn *c, void *arg)
{
	(void)arg;
	conn_set_timeout(c, conn_daemon_patience()); /* then it is aborted */
}

/* Whatever it says shows that it lives. */
static void on_input(struct conn *c, void *arg)
{
	struct probe *p = arg;

	p->is_answered = true;
	conn_consume(c, conn_input(c).n);
	conn_close(c);
}

static void on_closed(struct conn *c, void *arg, const struct fault *why)
{
	struct probe *p = arg;

	(void)c;
	(void)why;
	p->conn = NULL;
	if (locations_set_silent(p->fe->locations, p->server, p->address, !p->is_answered))
		frontend_post_to_shards(p->fe, fe_links_check_master, bytes_of(p->server));
	timer_start(p->again, conn_daemon_patience(), 0);
}

static const struct conn_events events = { .on_ready = on_ready, .on_input = on_input, .on_closed = on_closed };

static void ask(void *arg)
{
	struct probe *p = arg;

	if (!locations_lost_master(p->fe->locations, p->server, p->address)) {
		probe_free(p); /* it is back, or there is another */
		return;
	}
	p->is_answered = false;
	p->conn = conn_dial(p->fe->home, p->address, NULL, conn_daemon_patience(), &events, p);
}

void probe_begin(struct frontend *fe, struct bytes server)
{
	struct probe *p;

	LIST_EACH(m, &fe->probes)
	{
		if (bytes_equal_nocase_str(server, LIST_OBJECT(m, struct probe, in_fe)->server))
			return;
	}
	p = must_calloc(1, sizeof(*p));
	p->fe = fe;
	(void)snprintf(p->server, sizeof(p->server), "%.*s", BYTES_FMT(server));
	p->again = timer_new(fe->home, ask, p);
	list_push(&fe->probes, &p->in_fe);
	ask(p);
}

void probes_stop(struct frontend *fe)
{
	LIST_EACH(m, &fe->probes)
	probe_free(LIST_OBJECT(m, struct probe, in_fe));
}
