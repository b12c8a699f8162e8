/* salvage_route.c - an item carries the beginning of its account's id. Without that, the log of changes must show who
 * had the name. */
#include "salvage_route.h"

#include <inttypes.h>
#include <strings.h>

#include "account_history.h"
#include "change.h"
#include "registry.h"

#define US_PER_S 1000000

struct route_search {
	struct backend *backend;
	const struct salvage_item *item;
	struct registry_txn *t;
	struct store_view *view; /* of all partitions */
	size_t partition;
	struct arena *arena;
	struct bytes root;
	bool has_old_copy; /* the item's mailbox is still here, but only as the remains of a move or in quarantine */

	const char *found; /* an account's id, or a server */
};

static bool note_account(void *arg, struct bytes name, const json_t *record)
{
	struct route_search *s = arg;

	(void)record;
	s->found = arena_str(s->arena, name);
	return false;
}

static bool note_release(void *arg, const struct change *c)
{
	struct route_search *s = arg;

	if (c->kind != CHANGE_MOVE && bytes_equal_str(s->root, c->mailbox))
		s->found = c->account;
	return s->found == NULL;
}

static bool note_move(void *arg, const struct change *c)
{
	struct route_search *s = arg;

	if (c->kind == CHANGE_MOVE && names_is_in_tree(s->item->name, bytes_of(c->mailbox)))
		s->found = c->server;
	return true;
}

enum owner_result { OWNER_FOUND, OWNER_NONE, OWNER_UNCERTAIN };

static enum owner_result find_owner(struct route_search *s, struct account *owner_r)
{
	const struct salvage_item *item = s->item;
	const struct config *config = s->backend->cfg;

	if (item->modseq != 0) {
		registry_list_all(s->t, ACCOUNT_RECORDS, bytes_of(arena_printf(s->arena, "%016" PRIx64, item->modseq)),
		                  BYTES_NONE, note_account, s);
		if (s->found != NULL && account_by_id(s->t, bytes_of(s->found), owner_r))
			return OWNER_FOUND;
	}
	/* The date of a delivery is the time of its arrival. */
	if (item->kind == SALVAGE_MESSAGE && item->op_id.n > 0 && item->internaldate > 0 &&
	    !history_is_forgotten(s->t, config, s->root, (uint64_t)item->internaldate * US_PER_S))
		return history_owner(s->t, config, s->root, (uint64_t)item->internaldate * US_PER_S, owner_r)
		               ? OWNER_FOUND
		               : OWNER_NONE;
	s->found = NULL;
	change_each_of_mailbox(s->t, s->root, 0, note_release, s);
	if (s->found != NULL || change_last_forgotten_of(s->t, s->root) != 0)
		return OWNER_UNCERTAIN;
	return history_holder(s->t, config, s->root, owner_r) ? OWNER_FOUND : OWNER_NONE;
}

static bool is_tree_on_partition(const struct route_search *s)
{
	return !s->has_old_copy && (store_view_partitions_below(s->view, s->root) >> s->partition & 1) != 0;
}

/* Whether the item's tree is on its partition, or is expected there and may have been lost with the item. */
static bool is_tree_here(const struct route_search *s, const char *home)
{
	return is_tree_on_partition(s) || (!s->has_old_copy && store_view_partitions_below(s->view, s->root) == 0 &&
	                                   (home[0] == '\0' || strcasecmp(home, s->backend->server) == 0));
}

static struct salvage_route route_shared(struct route_search *s)
{
	if (!is_tree_on_partition(s)) /* the log can be long */
		change_each_of_kind(s->t, CHANGE_MOVE, 0, note_move, s);
	if (s->found != NULL && s->found[0] == '\0') /* it was erased with its domain */
		return (struct salvage_route){ .kind = SALVAGE_ROUTE_NOWHERE };
	if (s->found == NULL || is_tree_here(s, s->found))
		return (struct salvage_route){ .kind = SALVAGE_ROUTE_HERE };
	return (struct salvage_route){ SALVAGE_ROUTE_AWAY, arena_str(s->arena, bytes_of(s->found)), s->item->name,
		                       BYTES_NONE };
}

/* An operator may create an empty mailbox. Unless it is forced, a message of a lost mailbox is stored only there. */
static bool is_harmless(const struct salvage_item *item, bool is_forced)
{
	return item->kind == SALVAGE_MESSAGE ? item->mailbox_epoch != 0 && !is_forced : is_forced;
}

static struct salvage_route route_personal(struct route_search *s, bool is_forced)
{
	struct salvage_route route = { .kind = SALVAGE_ROUTE_AWAY };
	struct buffer inbox = { 0 };
	struct account owner;
	const enum owner_result result = find_owner(s, &owner);

	if (result == OWNER_NONE || (result == OWNER_UNCERTAIN && is_harmless(s->item, is_forced)))
		return (struct salvage_route){ .kind = SALVAGE_ROUTE_HERE };
	if (result == OWNER_UNCERTAIN || owner.state == ACCOUNT_DELETED)
		return (struct salvage_route){ .kind = SALVAGE_ROUTE_NOWHERE };
	history_inbox(s->backend->cfg, &owner, &inbox);
	route.inbox = arena_adopt(s->arena, &inbox);
	route.server = arena_str(s->arena, bytes_of(owner.server));
	route.mailbox = bytes_of(arena_printf(s->arena, "%.*s%.*s", BYTES_FMT(route.inbox),
	                                      BYTES_FMT(bytes_from(s->item->name, s->root.n))));
	if (bytes_equal(route.inbox, s->root) && is_tree_here(s, owner.server))
		route.kind = SALVAGE_ROUTE_HERE;
	return route;
}

/* The store finds a mailbox of the common history by its number, under whichever name it has now. */
static bool has_mailbox_here(struct route_search *s)
{
	struct mailbox m;

	if (s->item->mailbox == 0 || s->item->mailbox_epoch != 0 ||
	    store_view_mailbox_by_id(s->view, tagged(s->partition, s->item->mailbox), &m, NULL) != STORE_OK)
		return false;
	s->has_old_copy = names_is_stale(m.name, NULL) || names_is_moving(m.name);
	return !s->has_old_copy;
}

struct salvage_route salvage_route_find(struct backend *b, size_t partition, const struct salvage_item *item,
                                        bool is_forced, struct arena *a)
{
	struct route_search s = { .backend = b, .item = item, .partition = partition, .arena = a, .root = item->name };
	struct salvage_route route = { .kind = SALVAGE_ROUTE_HERE };

	if (!salvage_item_names_account(item) || names_is_deleted(item->name, NULL, NULL) ||
	    bytes_equal_str(item->name, OUTBOX_NAME))
		return route;
	if ((s.view = backend_view(b, NULL)) == NULL)
		return (struct salvage_route){ .kind = SALVAGE_ROUTE_LATER };
	while (names_above(s.root).n > 0)
		s.root = names_above(s.root);
	s.t = registry_read();
	if (accounts_are_kept(s.t) && !has_mailbox_here(&s)) {
		route = names_is_user_root(s.root) ? route_personal(&s, is_forced) : route_shared(&s);
		if (!registry_is_certain(s.t, REGISTRY_TO_DESTROY))
			route.kind = SALVAGE_ROUTE_LATER;
	}
	registry_end(&s.t);
	store_view_close(&s.view);
	return route;
}
