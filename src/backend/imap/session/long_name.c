/* long_name.c - the transfer is this server's part of renaming a user, from a root under which there are no mailboxes.
 */
#include "long_name.h"

#include <stdlib.h>

#include "alloc.h"
#include "user_name.h"
#include "user_part.h"

struct transfer {
	size_t omissions; /* user_part.c logs each */
	struct shard *shard;
	uint64_t client;
};

static void transferred(void *arg, enum user_part_result result)
{
	struct transfer *t = arg;
	struct session *s = map_get_u64(&t->shard->clients, t->client);

	(void)result;
	free(t);
	if (s == NULL)
		return;
	client_end_wait(&s->client);
	session_resume(s, CMD_DONE);
}

/* Mailboxes below ROOT were stored before the domain became the default one, and are not this user's. */
static bool needs_transfer(const struct backend *b, struct bytes long_name, struct bytes root)
{
	struct store_view *v = backend_view(b, NULL);
	struct view_subscriptions it;
	struct bytes name;
	bool needs;

	if (v == NULL)
		return false;
	store_view_subscriptions(v, long_name, &it);
	needs = view_subscriptions_next(&it, &name);
	view_subscriptions_end(&it);
	needs = needs && store_view_partitions_below(v, root) == 0 && store_set_level(b->stores) >= STORE_LEVEL_USER;
	store_view_close(&v);
	return needs;
}

/* The user's long name, and the INBOX that it would have. False: the user has no such name. */
static bool find_long_name(const struct session *s, struct buffer *long_name, struct buffer *root)
{
	struct names names = s->user.names;

	if (!user_name_long(s->backend->cfg, names.user, long_name))
		return false;
	names.default_domain = NULL;
	names_inbox(&names, buffer_bytes(long_name), root);
	return true;
}

void long_name_prefetch(struct prefetch *p, const struct session *s)
{
	struct buffer long_name = { 0 }, root = { 0 };

	if (!find_long_name(s, &long_name, &root))
		return;
	prefetch_subscriptions(p, buffer_bytes(&long_name));
	prefetch_tree(p, buffer_bytes(&root), 1);
	buffer_fini(&long_name);
	buffer_fini(&root);
}

bool long_name_transfer(struct session *s)
{
	struct backend *b = s->backend;
	struct buffer long_name = { 0 }, from = { 0 }, to = { 0 };
	struct names names = s->user.names;
	bool starts;

	if (!find_long_name(s, &long_name, &from))
		return false;
	names.default_domain = NULL;
	names_inbox(&names, names.user, &to);
	starts = needs_transfer(b, buffer_bytes(&long_name), buffer_bytes(&from));
	if (starts) {
		struct transfer *t = must_alloc(sizeof(*t));

		*t = (struct transfer){ .shard = s->client.shard, .client = s->client.id };
		s->client.waiting++;
		user_part_start(b, backend_tenure(b),
		                &(struct user_order){ .from_root = buffer_bytes(&from), .to_root = buffer_bytes(&to) },
		                &t->omissions, transferred, t);
	}
	buffer_fini(&long_name);
	buffer_fini(&from);
	buffer_fini(&to);
	return starts;
}
