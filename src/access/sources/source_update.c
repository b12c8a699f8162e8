/* source_update.c - the asker and the registry's thread each hold a reference. */
#include "source_update.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "alloc.h"
#include "log.h"
#include "registry.h"
#include "source_account.h"

struct source_update {
	atomic_uint references;
	atomic_bool has_ended;
	const struct config *config;
	const char *source;
	struct source_entry entry;
	char *server;
	struct fault why;
	enum source_binding before;
	char *old_name; /* of the account, if this update is the first to see that the entry has another one */
};

void source_update_release(struct source_update **up)
{
	struct source_update *u = *up;

	*up = NULL;
	if (u == NULL || atomic_fetch_sub(&u->references, 1) > 1)
		return;
	source_entry_fini(&u->entry);
	free(u->server);
	free(u->old_name);
	free(u);
}

static bool decide_source_update(void *arg, struct registry_txn *t, struct fault *why)
{
	struct source_update *u = arg;
	const struct bytes name = bytes_of(u->entry.name);
	struct account a;

	free(u->old_name);
	u->old_name = NULL;
	u->before = source_account_find(t, u->config, u->source, &u->entry, &a, why);
	if (u->before == BINDING_MADE && !bytes_equal_nocase_str(name, a.name) &&
	    !bytes_equal_str(name, json_get_text(a.record, "source_name")))
		u->old_name = must_strdup(a.name);
	return source_account_write(t, u->config, u->source, &u->entry, u->server, why);
}

static void end_source_update(void *arg, const struct fault *why)
{
	struct source_update *u = arg;

	if (why != NULL)
		u->why = *why;
	else if (u->old_name != NULL)
		log_event(LOG_WARNING, "source.entry.renamed", LOG_STR("user", u->old_name),
		          LOG_STR("entry", u->entry.name),
		          LOG_STR("why", "the account keeps its name until you run `roost user rename`"));
	else if (u->before != BINDING_MADE)
		log_event(LOG_INFO, "source.account.bound", LOG_STR("user", u->entry.name),
		          LOG_STR("source", u->source), LOG_STR("key", u->entry.key));
	u->has_ended = true;
	source_update_release(&u);
}

struct source_update *source_update_begin(const struct config *config, const char *source, const struct source_entry *e,
                                          struct bytes server)
{
	struct source_update *u = must_calloc(1, sizeof(*u));

	u->references = 2;
	u->config = config;
	u->source = source;
	u->server = bytes_to_str(server);
	u->entry = (struct source_entry){ .name = must_strdup(e->name),
		                          .key = must_strdup(e->key),
		                          .is_disabled = e->is_disabled,
		                          .has_quota = e->has_quota,
		                          .quota_kb = e->quota_kb };
	source_entry_set_display_name(&u->entry, bytes_of(e->display_name));
	registry_update(decide_source_update, end_source_update, u);
	return u;
}

bool source_update_has_ended(const struct source_update *u, const struct fault **why_r)
{
	if (!u->has_ended)
		return false;
	*why_r = u->why.kind == FAULT_NONE ? NULL : &u->why;
	return true;
}
