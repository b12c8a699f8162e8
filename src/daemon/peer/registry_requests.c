/* registry_requests.c - one XREGPUT is under way at a time, and the requests that arrive meanwhile share the next. */
#include "registry_requests.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "alloc.h"
#include "list.h"
#include "registry_link.h"

struct registry_request {
	struct list in_list;
	uint64_t id;
	struct buffer text;
};

static struct {
	struct mupdate_client *client;
	struct list waiting, sent;
	atomic_uint level;
} outgoing = { .waiting = { &outgoing.waiting, &outgoing.waiting }, .sent = { &outgoing.sent, &outgoing.sent } };

struct registry_request *registry_request_new(uint64_t id, struct bytes text)
{
	struct registry_request *r = must_calloc(1, sizeof(*r));

	r->id = id;
	buffer_add(&r->text, text);
	return r;
}

static void answer_request(struct registry_request *r, const struct fault *why)
{
	registry_answer(r->id, why);
	buffer_fini(&r->text);
	free(r);
}

void registry_request_refuse(struct registry_request *r, struct bytes reason)
{
	struct fault why;

	(void)fault_set(&why, FAULT_TRANSIENT, "%.*s", BYTES_FMT(reason));
	answer_request(r, &why);
}

void registry_requests_use(struct mupdate_client *c)
{
	outgoing.client = c;
}

void registry_requests_note_level(void)
{
	outgoing.level = outgoing.client != NULL ? mupdate_client_level(outgoing.client) : 0;
}

unsigned registry_requests_level(void)
{
	return outgoing.level;
}

bool registry_requests_have_server(void)
{
	return outgoing.client != NULL && mupdate_client_is_up(outgoing.client) &&
	       mupdate_client_level(outgoing.client) >= REGISTRY_LEVEL;
}

static void send_waiting_requests(void);

/* An OK has one line for each request. */
static void on_committed(void *unused, enum mupdate_outcome outcome, struct bytes text)
{
	struct fault why;

	for (struct list *m; (m = list_shift(&outgoing.sent)) != NULL;) {
		struct registry_request *r = LIST_OBJECT(m, struct registry_request, in_list);

		if (outcome != MUPDATE_OUTCOME_OK)
			registry_request_refuse(r, text);
		else
			answer_request(r, registry_result_next(&text, &why) ? NULL : &why);
	}
	send_waiting_requests();
}

static void send_waiting_requests(void)
{
	struct bytes requests[MUPDATE_ARGS_MAX];
	size_t count = 0, size = 0;
	struct list *m;

	while (!registry_requests_have_server() && (m = list_shift(&outgoing.waiting)) != NULL)
		registry_request_refuse(LIST_OBJECT(m, struct registry_request, in_list),
		                        BYTES_LIT("no mupdate server with a registry is connected"));
	if (!list_is_empty(&outgoing.sent))
		return;
	while (count < MUPDATE_ARGS_MAX && size < REGISTRY_PAGE_BYTES && (m = list_shift(&outgoing.waiting)) != NULL) {
		list_push(&outgoing.sent, m);
		requests[count] = buffer_bytes(&LIST_OBJECT(m, struct registry_request, in_list)->text);
		size += requests[count++].n;
	}
	if (count > 0)
		(void)mupdate_client_send(outgoing.client, "XREGPUT", requests, count, NULL, on_committed, NULL);
}

void registry_requests_send(void *request)
{
	struct registry_request *r = request;

	list_push(&outgoing.waiting, &r->in_list);
	send_waiting_requests();
}
