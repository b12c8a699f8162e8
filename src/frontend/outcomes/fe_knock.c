/* fe_knock.c - dials a port, and closes the connection at its first byte. */
#include "fe_knock.h"

static void on_knock_greeted(struct conn *c, void *arg)
{
	fe_knock_end(arg);
}

static void on_knock_closed(struct conn *c, void *arg, const struct fault *why)
{
	struct fe_knock *k = arg;

	k->conn = NULL;
}

void fe_knock_begin(struct fe_knock *k, struct loop *l, const char *address, uint64_t timeout_ms)
{
	static const struct conn_events events = { .on_input = on_knock_greeted, .on_closed = on_knock_closed };

	k->is_unanswered = true;
	if (address[0] != '\0')
		k->conn = conn_dial(l, address, NULL, timeout_ms, &events, k);
}

void fe_knock_end(struct fe_knock *k)
{
	if (k->conn != NULL) {
		conn_set_events(k->conn, NULL, NULL);
		conn_abort(k->conn);
	}
	*k = (struct fe_knock){ 0 };
}
