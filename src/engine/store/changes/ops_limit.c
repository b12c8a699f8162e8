/* ops_limit.c - compares the counters of index_usage.h with the limits of the current intent. */
#include "ops_limit.h"

#include "entry.h"
#include "index.h"
#include "index_grants.h"
#include "ops_quota.h"
#include "turn_private.h"

enum store_result limit_reached(struct store_turn *turn, const char *reason, const char *key, uint64_t value)
{
	turn->limit_hit = (struct limit_hit){ reason, key, value };
	return STORE_LIMIT;
}

enum store_result limit_uids_reached(struct store_turn *turn)
{
	return limit_reached(turn, "the mailbox has used all of its UIDs", NULL, UINT32_MAX - 1);
}

const char *limit_hit_text(const struct limit_hit *hit, struct arena *a)
{
	if (hit->reason == NULL)
		return "the change is too large for the mail store";
	return arena_printf(a, "%s (limit: %s%s%llu)", hit->reason, hit->key != NULL ? hit->key : "",
	                    hit->key != NULL ? " = " : "", (unsigned long long)hit->value);
}

enum store_result limit_check_message(struct store_turn *turn, struct bytes body, struct bytes structure)
{
	if (body.n > ENTRY_BODY_MAX)
		return limit_reached(turn, "the message is too large", NULL, ENTRY_BODY_MAX);
	if (structure.n > STRUCTURE_MAX)
		return limit_reached(turn, "the message's structure has too many bytes", NULL, STRUCTURE_MAX);
	return STORE_OK;
}

enum store_result limit_check(struct store_turn *turn, enum usage_kind kind, account_t account, uint64_t more)
{
	const struct user_limits *l = &turn->limits;
	const struct limit_hit limits[] = {
		[USAGE_FOLDERS] = { "too many folders", "max_user_folders", l->folders },
		[USAGE_SUBSCRIPTIONS] = { "too many subscriptions", "max_user_subscriptions", l->subscriptions },
		[USAGE_METADATA] = { "too many bytes of metadata and annotations", "max_user_metadata", l->metadata },
	}, *limit = &limits[kind];
	uint64_t used;

	if (limit->value == 0 || account == 0 || more == 0 || !index_grants_are_complete(turn->txn))
		return STORE_OK;
	if (index_usage(turn->txn, kind, account, &used) != KV_OK)
		return STORE_FAILED;
	return used + more <= limit->value ? STORE_OK : limit_reached(turn, limit->reason, limit->key, limit->value);
}

/* A client renames one tree, so all new names have the same owner. */
enum store_result limit_check_rename(struct store_turn *turn, const struct intent_rename *in)
{
	const account_t owner = index_usage_owner(in->pairs[0].to);
	uint64_t folders = 0, bytes = 0;
	enum store_result result;

	for (size_t i = 0; i < in->count; i++) {
		mailbox_id_t id;
		uint64_t shared;

		if (index_usage_owner(in->pairs[i].from) == owner)
			continue;
		if (index_name(turn->txn, in->pairs[i].from, &id) != KV_OK ||
		    index_usage_shared(turn->txn, id, &shared) != KV_OK)
			return STORE_FAILED;
		folders++;
		bytes += shared;
	}
	result = limit_check(turn, USAGE_FOLDERS, owner, folders);
	return result == STORE_OK ? limit_check(turn, USAGE_METADATA, owner, bytes) : result;
}

void limit_add_growth(struct metadata_growth *g, struct bytes user, int64_t bytes)
{
	const account_t account = index_usage_user(user);

	if (user.n == 0) {
		g->shared += bytes;
	} else if (account != 0) {
		g->private += bytes;
		g->user = account;
		g->user_name = user;
	}
}

void limit_add_changes(struct metadata_growth *g, const struct attribute_changes *changes)
{
	for (size_t i = 0; i < changes->count; i++) {
		const struct attribute_change *c = &changes->at[i];

		if (c->is_set)
			limit_add_growth(g, c->user, (int64_t)index_usage_size(c->user, c->name, c->value));
	}
}

static enum store_result check_metadata(struct store_turn *turn, account_t account, struct bytes user,
                                        struct bytes mailbox, int64_t bytes)
{
	const struct user_limits *l = &turn->limits;

	if (bytes <= 0)
		return STORE_OK;
	return limit_check(turn, USAGE_METADATA, account,
	                   (uint64_t)bytes + (l->metadata_elsewhere != NULL
	                                              ? l->metadata_elsewhere(l->config, user, mailbox)
	                                              : 0));
}

enum store_result limit_check_growth(struct store_turn *turn, struct bytes mailbox, const struct metadata_growth *g)
{
	account_t owner;
	enum store_result result;

	if (g->shared <= 0 && g->private <= 0)
		return STORE_OK;
	/* Like the other limits, this does not apply to data that administrators or the server bring in. */
	if (turn->limits.config != NULL && mailbox.n > 0 && g->shared + g->private > 0 &&
	    (result = check_annotation_quota(turn, mailbox, (uint64_t)(g->shared + g->private))) != STORE_OK)
		return result;
	owner = index_usage_owner(mailbox);
	if (owner == g->user)
		return check_metadata(turn, owner, BYTES_NONE, mailbox, g->shared + g->private);
	result = check_metadata(turn, owner, BYTES_NONE, mailbox, g->shared);
	return result == STORE_OK ? check_metadata(turn, g->user, g->user_name, mailbox, g->private) : result;
}

enum store_result limit_check_given(struct store_turn *turn, struct bytes from, struct bytes to, const struct entry *e)
{
	struct metadata_growth g = { 0 };

	if (e->given_count == 0 || (from.n > 0 && index_usage_owner(from) == index_usage_owner(to)))
		return STORE_OK;
	for (const struct entry_given *of = e->given; of < e->given + e->given_count; of++) {
		if (from.n == 0 || of->user.n == 0)
			limit_add_growth(&g, of->user, (int64_t)index_usage_size(of->user, of->name, of->value));
	}
	return limit_check_growth(turn, to, &g);
}
