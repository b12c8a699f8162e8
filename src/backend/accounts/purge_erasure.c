/* purge_erasure.c - the request is an attribute of the partition, so it reaches every member, however late. */
#include "purge_erasure.h"

#include "account.h"
#include "account_records.h"
#include "change.h"
#include "clock.h"
#include "change_survey.h"
#include "names.h"
#include "option_words.h"
#include "registry.h"
#include "store_erase.h"

struct former_home {
	const struct backend *backend;
	const struct user_change *change;
	bool is_found;
};

/* The folders of such a deletion may have expired on any server, and are not erased yet. */
static bool is_plain_deletion(const struct change *c, struct bytes account)
{
	return c->kind == CHANGE_DELETE && bytes_equal_str(account, c->account) &&
	       !bytes_equal_str(option_words_find(bytes_of(c->options), "purge"), "1");
}

static bool look_for_departure(void *arg, const struct change *c)
{
	struct former_home *search = arg;

	search->is_found = is_plain_deletion(c, search->change->account) ||
	                   (c->kind == CHANGE_MOVE && is_this_server(search->backend, c->source) &&
	                    (bytes_equal_str(search->change->account, c->account) ||
	                     (search->change->from_root.n > 0 &&
	                      names_is_in_tree(bytes_of(c->mailbox), search->change->from_root))));
	return !search->is_found;
}

/* Without an account, the history is unknown. */
static bool may_be_former_home(const struct backend *b, const struct user_change *c)
{
	struct former_home search = { .backend = b, .change = c, .is_found = c->account.n == 0 };
	struct registry_txn *t;

	if (search.is_found)
		return true;
	t = registry_read();
	change_each_of_account(t, c->account, 0, look_for_departure, &search);
	if (!search.is_found)
		change_each_of_kind(t, CHANGE_MOVE, 0, look_for_departure, &search);
	search.is_found = search.is_found || registry_has_failed(t, NULL);
	registry_end(&t);
	return search.is_found;
}

bool purge_erasure_concerns(const struct backend *b, struct registry_txn *t, struct bytes id)
{
	struct former_home search = { .backend = b, .change = &(struct user_change){ .account = id } };
	struct account account;

	if (account_by_id(t, id, &account) && is_this_server(b, account.server))
		return true;
	change_each_of_account(t, id, 0, look_for_departure, &search);
	return search.is_found;
}

static bool may_have_note(struct store *s)
{
	const struct attribute of = { .user = BYTES_LIT(ACCOUNT_USER), .name = BYTES_LIT(ERASURE_NOTE) };
	struct bytes value;
	struct store_view *v = store_view_open(s, NULL);
	const bool may = v == NULL || store_view_attribute(v, 0, &of, &value, NULL) != STORE_NO_MAILBOX;

	store_view_close(&v);
	return may;
}

/* Any user's mail may have passed through the copies of the hosts' queues. */
static bool may_have_had_queue_copies(struct store *s)
{
	struct store_view *v = store_view_open(s, NULL);
	struct view_attributes it;
	struct attribute owner;
	bool may = v == NULL;

	if (v != NULL) {
		store_view_attributes(v, 0, 0, BYTES_LIT(QUEUE_OWNERS_USER), &it);
		may = view_attributes_next(&it, &owner) || it.result != STORE_OK;
		view_attributes_end(&it);
	}
	store_view_close(&v);
	return may;
}

static struct attribute_change erasure_attribute(const char *name, const char *value)
{
	return (struct attribute_change){ .user = BYTES_LIT(ACCOUNT_USER),
		                          .name = bytes_of(name),
		                          .value = bytes_of(value),
		                          .is_set = value != NULL };
}

struct attribute_changes purge_erasure_note(struct arena *a)
{
	struct attribute_change *change = arena_alloc(a, sizeof(*change));

	*change = erasure_attribute(ERASURE_NOTE, "1");
	return (struct attribute_changes){ .at = change, .count = 1 };
}

struct attribute_change purge_erasure_next(struct store *s, struct arena *a)
{
	/* The number must rise even if another master's clock was ahead. */
	const uint64_t now = (uint64_t)clock_wall_us(), last = store_erasure_request(s);

	return erasure_attribute(ERASURE_REQUEST,
	                         arena_printf(a, "%llu", (unsigned long long)(now > last ? now : last + 1)));
}

struct attribute_changes purge_erasure_request(const struct backend *b, size_t partition, const struct user_change *c,
                                               bool has_deleted, struct arena *a)
{
	struct store *s = b->stores->stores[partition];
	struct attribute_change *changes = arena_array(a, 2, sizeof(*changes));

	if (!has_deleted && !may_have_note(s) && !may_have_had_queue_copies(s) && !may_be_former_home(b, c))
		return (struct attribute_changes){ 0 };
	changes[0] = purge_erasure_next(s, a);
	changes[1] = erasure_attribute(ERASURE_NOTE, NULL);
	return (struct attribute_changes){ .at = changes, .count = 2 };
}
