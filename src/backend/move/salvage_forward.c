/* salvage_forward.c - by XFILE, on the first shard's loop, also if the account is on this server. A message has the
 * same delivery id as when it is merged, so a repeated attempt stores nothing. If its folder is gone, it goes to the
 * INBOX. */
#include "salvage_forward.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>

#include "alloc.h"
#include "imap_peer.h"
#include "log.h"
#include "outbox_file.h"
#include "role.h"
#include "salvage_route.h"
#include "server_addresses.h"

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
	struct imap_peer *peer;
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
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	if (f == NULL)
		return;
	*fp = NULL;
	while (map_next(&f->all, &it, &key, &value)) {
		arena_fini(&((struct forward *)value)->arena);
		free(value);
	}
	map_fini(&f->all);
	(void)pthread_mutex_destroy(&f->lock);
	free(f);
}

static void end_forward(struct forward *x, enum salvage_outcome outcome)
{
	struct salvage_forwards *f = x->forwards;

	imap_peer_free(&x->peer);
	arena_fini(&x->arena);
	(void)pthread_mutex_lock(&f->lock);
	x->outcome = outcome;
	x->is_over = true;
	f->running--;
	(void)pthread_mutex_unlock(&f->lock);
}

/* A folder as the user of a filing gets the message whatever its rights and quota. */
static void send_filing(void *arg)
{
	struct forward *x = arg;

	x->words[XFILE_USER] = bytes_of(arena_printf(&x->arena, FOLDER_USER "%.*s", BYTES_FMT(x->route.mailbox)));
	imap_peer_command(x->peer, "XFILE", x->words, XFILE_WORDS);
}

static void filing_answered(void *arg, bool is_ok, struct bytes code, struct bytes text)
{
	struct forward *x = arg;

	(void)text;
	if (is_ok) {
		log_event(LOG_INFO, "backend.salvage.forwarded", LOG_BYTES("mbox", x->route.mailbox),
		          LOG_STR("to", x->route.server));
		end_forward(x, SALVAGE_MERGED);
	} else if (bytes_equal_str(code, "UNAVAILABLE") || bytes_equal_str(code, "LIMIT")) {
		end_forward(x, SALVAGE_RETRY); /* the folder may have the message, so the INBOX must not get it */
	} else if (x->route.inbox.n > 0 && !bytes_equal(x->route.mailbox, x->route.inbox)) {
		x->route.mailbox = x->route.inbox;
		send_filing(x);
	} else if (!bytes_equal_str(code, "TRYCREATE")) {
		end_forward(x, SALVAGE_REFUSED);
	} else {
		end_forward(x, x->route.inbox.n > 0 ? SALVAGE_RETRY : SALVAGE_NO_MAILBOX);
	}
}

static void filing_lost(void *arg, const char *why)
{
	struct forward *x = arg;

	(void)why;
	x->peer = NULL;
	end_forward(x, SALVAGE_RETRY);
}

static void connect_to_home(void *arg)
{
	static const struct imap_peer_class home_class = { .ready = send_filing,
		                                           .answered = filing_answered,
		                                           .lost = filing_lost };
	struct forward *x = arg;
	const struct backend *b = x->forwards->backend;

	x->peer = imap_peer_new(&home_class, b->cfg, b->role->tls_client, x->address, x);
}

static void describe_filing(struct forward *x, const struct salvage_item *item)
{
	static const char *const flag_names[] = { "\\Answered ", "\\Flagged ", "\\Deleted ", "\\Seen ", "\\Draft " };
	const int64_t date = item->internaldate < 0            ? 0
	                     : item->internaldate > UINT32_MAX ? UINT32_MAX
	                                                       : item->internaldate;
	struct buffer text = { 0 };

	salvage_item_delivery_id(item, &text);
	x->words[XFILE_ID] = arena_copy(&x->arena, buffer_bytes(&text));
	buffer_clear(&text);
	for (size_t i = 0; i < sizeof(flag_names) / sizeof(flag_names[0]); i++)
		buffer_add_str(&text, (item->flags >> i & 1) != 0 ? flag_names[i] : "");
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
	loop_post(f->backend->shards[0].loop, connect_to_home, x);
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
