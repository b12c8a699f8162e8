/* mail_server.c - users' names are looked up in the server's own stores. */
#include "mail_server.h"

#include <string.h>

#include "ledger_cache.h"
#include "store_compact.h"

bool mail_first_mailbox(struct store_view *v, struct bytes prefix, struct buffer *name)
{
	struct view_names it;
	mailbox_id_t id;
	struct bytes first;
	bool has;

	store_view_names(v, prefix, &it);
	has = view_names_next(&it, &first, &id);
	if (has)
		buffer_add(name, first);
	view_names_end(&it);
	return has;
}

static bool first_mailbox(void *arg, struct bytes prefix, struct buffer *name)
{
	const struct mail_server *s = arg;
	struct store_view *v = store_set_view(s->stores, NULL);
	const bool has = v != NULL && mail_first_mailbox(v, prefix, name);

	store_view_close(&v);
	return has;
}

void mail_server_init(struct mail_server *s, const struct config *cfg, struct store_set *stores,
                      const struct mail_driver *driver)
{
	s->cfg = cfg;
	s->stores = stores;
	s->driver = driver;
	s->name = config_string(cfg, "servername");
	s->names = (struct names_source){ .first = first_mailbox, .arg = s };
	s->mime_limits = (struct mime_limits){
		.parts = (size_t)config_number(cfg, "mime_max_parts"),
		.depth = (size_t)config_number(cfg, "mime_max_depth"),
		.header = (size_t)config_number(cfg, "mime_max_header"),
	};
	/* An operator who sets the cache's size wants it to stay full. */
	store_set_pack_cache(config_number(cfg, "pack_cache"), !config_is_set(cfg, "pack_cache"));
	column_cache_init(&s->columns, (size_t)config_number(cfg, "mailbox_cache"));
	s->ledgers = ledger_cache_new();
}

void mail_server_fini(struct mail_server *s)
{
	column_cache_fini(&s->columns);
	ledger_cache_free(&s->ledgers);
}

bool mail_keeps_deleted(const struct mail_server *s)
{
	return config_number(s->cfg, "expunge_delay") > 0 &&
	       strcmp(config_string(s->cfg, "delete_mode"), "delayed") == 0 &&
	       store_set_level(s->stores) >= STORE_LEVEL_SET_ASIDE;
}

struct names mail_names(const struct mail_server *s, struct bytes user, bool is_admin)
{
	struct names n = names_of(s->cfg, user, is_admin);

	n.source = &s->names;
	return n;
}

void mail_partition_origin(const struct mail_server *s, size_t partition, struct buffer *to)
{
	if (partition > 0)
		buffer_addf(to, "%s!!", s->stores->names[partition]);
	buffer_add_str(to, s->name);
}

void mail_mailbox_id(const struct mail_server *s, const struct mailbox *m, struct buffer *to)
{
	struct buffer origin = { 0 };

	mail_partition_origin(s, partition_of(m->id), &origin);
	mailbox_object_id(m, buffer_bytes(&origin), to);
	buffer_fini(&origin);
}

bool mail_mailbox_has_id(const struct mail_server *s, const struct mailbox *m, struct bytes id)
{
	struct buffer own = { 0 };
	bool has;

	mail_mailbox_id(s, m, &own);
	has = bytes_equal(buffer_bytes(&own), id);
	buffer_fini(&own);
	return has;
}
