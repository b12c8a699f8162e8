/* salvage_forward.c - a task sends each message by XFILE, also if the account is on this server. A message has the same
 * delivery id as when it is merged, so a repeated attempt stores nothing. If its folder is gone, it goes to the INBOX.
 */
#include "salvage_forward.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>

#include "alloc.h"
#include "blocking_call.h"
#include "imap_flags.h"
#include "log.h"
#include "outbox_file.h"
#include "salvage_route.h"
#include "server_addresses.h"
#include "task.h"

#define MAX_FORWARDS 64 /* in progress */

struct salvage_forwards {
	struct backend *backend;
	pthread_mutex_t lock; /* guards the next two, and IS_OVER of each */
	struct map all;       /* struct forward by partition and item */
	size_t running;
};

struct forward {
	struct salvage_forwards *forwards;
	struct arena arena;
	struct salvage_route route;
	struct bytes words[XFILE_WORDS];
	char address[SERVICE_ADDRESS_MAX + 1];
	bool is_over;
	enum salvage_outcome outcome;
};

struct salvage_forwards *salvage_forwards_new(struct backend *b)
{
	struct salvage_forwards *f = must_calloc(1, sizeof(*f));

	f->backend = b;
	(void)pthread_mutex_init(&f->lock, NULL);
	return f;
}

void salvage_forwards_free(struct salvage_forwards **fp)
{
	struct salvage_forwards *f = *fp;

	if (f == NULL)
		return;
	*fp = NULL;
	MAP_EACH (entry, &f->all) {
		arena_fini(&((struct forward *)entry.value)->arena);
		free(entry.value);
	}
	map_fini(&f->all);
	(void)pthread_mutex_destroy(&f->lock);
	free(f);
}

static void end_forward(void *forward)
{
	struct forward *x = forward;
	struct salvage_forwards *f = x->forwards;

	arena_fini(&x->arena);
	(void)pthread_mutex_lock(&f->lock);
	x->is_over = true;
	f->running--;
	(void)pthread_mutex_unlock(&f->lock);
}

/* A folder as the user of a filing gets the message whatever its rights and quota. */
static enum salvage_outcome forward_to_folder(struct task *t, struct forward *x, struct bytes mailbox)
{
	struct server_call call = { .server = x->route.server,
		                    .command = "XFILE",
		                    .words = x->words,
		                    .count = XFILE_WORDS,
		                    .is_stopping = &t->backend->is_stopping };

	x->words[XFILE_USER] = bytes_of(arena_printf(&x->arena, FOLDER_USER "%.*s", BYTES_FMT(mailbox)));
	if (!task_may_continue(t) || !blocking_call_server(t->backend, t->loop, x->address, &call, &x->arena, &t->why))
		return SALVAGE_RETRY;
	if (call.is_ok) {
		log_event(LOG_INFO, "backend.salvage.forwarded", LOG_BYTES("mbox", mailbox),
		          LOG_STR("to", call.server));
		return SALVAGE_MERGED;
	}
	if (bytes_equal_str(call.code, "UNAVAILABLE") || bytes_equal_str(call.code, "LIMIT"))
		return SALVAGE_RETRY; /* the folder may have the message, so the INBOX must not get it */
	return bytes_equal_str(call.code, "TRYCREATE") ? SALVAGE_NO_MAILBOX : SALVAGE_REFUSED;
}

static void run_forward(struct task *t, void *forward)
{
	struct forward *x = forward;

	x->outcome = forward_to_folder(t, x, x->route.mailbox);
	if (x->outcome == SALVAGE_MERGED || x->outcome == SALVAGE_RETRY || x->route.inbox.n == 0)
		return;
	if (!bytes_equal(x->route.mailbox, x->route.inbox))
		x->outcome = forward_to_folder(t, x, x->route.inbox);
	if (x->outcome == SALVAGE_NO_MAILBOX)
		x->outcome = SALVAGE_RETRY;
}

static void start_forward_task(void *forward)
{
	struct forward *x = forward;

	task_start(x->forwards->backend, "salvage forward", 0, run_forward, end_forward, x);
}

static void describe_filing(struct forward *x, const struct salvage_item *item)
{
	const int64_t date = item->internaldate < 0            ? 0
	                     : item->internaldate > UINT32_MAX ? UINT32_MAX
	                                                       : item->internaldate;
	struct buffer text = { 0 };

	salvage_item_delivery_id(item, &text);
	x->words[XFILE_ID] = arena_copy(&x->arena, buffer_bytes(&text));
	buffer_clear(&text);
	for (uint32_t flags = item->flags & IMAP_FLAGS_ALL; flags != 0;)
		buffer_addf(&text, "%s ", imap_flags_next(&flags));
	for (size_t i = 0; i < item->keyword_count; i++)
		buffer_addf(&text, "%.*s ", BYTES_FMT(item->keywords[i]));
	x->words[XFILE_FLAGS] = arena_copy(&x->arena, buffer_bytes(&text));
	x->words[XFILE_DATE] = bytes_of(arena_printf(&x->arena, "%" PRId64, date));
	x->words[XFILE_MESSAGE] = arena_copy(&x->arena, item->body);
	buffer_fini(&text);
}

/* Under the lock. */
static void start_forward(struct salvage_forwards *f, struct bytes key, const struct salvage_item *item,
                          const struct salvage_route *route)
{
	struct forward *x = must_calloc(1, sizeof(*x));

	if (f->running == MAX_FORWARDS ||
	    !server_addresses_find(f->backend->server_addresses, route->server, x->address)) {
		free(x);
		return;
	}
	x->forwards = f;
	x->route = (struct salvage_route){ route->kind, arena_str(&x->arena, bytes_of(route->server)),
		                           arena_copy(&x->arena, route->mailbox), arena_copy(&x->arena, route->inbox) };
	describe_filing(x, item);
	(void)map_put(&f->all, key, x);
	f->running++;
	loop_post(f->backend->shards[0].loop, start_forward_task, x);
}

static enum salvage_outcome forward_message(struct salvage_forwards *f, size_t partition,
                                            const struct salvage_item *item, const struct salvage_route *route)
{
	enum salvage_outcome outcome = SALVAGE_RETRY;
	uint8_t name[SALVAGED_KEY_MAX];
	struct buffer key = { 0 };
	struct forward *x;

	buffer_add_u8(&key, (uint8_t)partition);
	buffer_add(&key, salvage_item_key(item, name));
	(void)pthread_mutex_lock(&f->lock);
	x = map_get(&f->all, buffer_bytes(&key));
	if (x == NULL) {
		start_forward(f, buffer_bytes(&key), item, route);
	} else if (x->is_over) {
		outcome = x->outcome;
		free(map_take(&f->all, buffer_bytes(&key)));
	}
	(void)pthread_mutex_unlock(&f->lock);
	buffer_fini(&key);
	return outcome;
}

bool salvage_forward(struct salvage_forwards *f, size_t partition, const struct salvage_item *item, bool is_forced,
                     enum salvage_outcome *outcome_r)
{
	struct arena a = { 0 };
	const struct salvage_route route = salvage_route_find(f->backend, partition, item, is_forced, &a);

	if (route.kind == SALVAGE_ROUTE_AWAY && item->kind == SALVAGE_MESSAGE)
		*outcome_r = forward_message(f, partition, item, &route);
	else
		*outcome_r = route.kind == SALVAGE_ROUTE_LATER ? SALVAGE_RETRY : SALVAGE_NO_MAILBOX;
	arena_fini(&a);
	return route.kind != SALVAGE_ROUTE_HERE;
}
