/* dir_wall.c - decides whether `restrict_backends` is in force, and records that in "site/wall". It begins when every
 * daemon has the key, and ends when no mupdate server has it. */
#include "backend_wall.h"
#include "dir_accounts_private.h"
#include "json.h"
#include "log.h"
#include "policy.h"

static bool wants_wall(const struct dir_accounts *a)
{
	return config_switch(a->dir->config, "restrict_backends");
}

static void add_wall_name(struct buffer *to, const char *before, struct bytes name)
{
	struct buffer text = { 0 };

	buffer_addf(&text, "%s%.*s", before, BYTES_FMT(name));
	json_sep(to);
	json_add_text(to, buffer_bytes(&text));
	buffer_fini(&text);
}

static bool has_mupdate_server_beside(const struct dir_accounts *a, struct bytes url)
{
	for (struct bytes lines = buffer_bytes(&a->dir->mupdate_servers); lines.n > 0;) {
		if (bytes_equal(bytes_from(bytes_cut(&lines, '\n'), 1), url))
			return true;
	}
	return false;
}

/* Those that have another setting than this one. A change also waits for those that are down, which are known only with
 * etcd_member. */
static void list_other_mupdate_servers(const struct dir_accounts *a, bool is_changing, struct buffer *to)
{
	const struct config *c = a->dir->config;
	struct bytes url;

	if (!a->dir->is_on_etcd)
		return;
	if (is_changing && a->dir->mupdate_servers.n == 0)
		add_wall_name(to, "etcd", BYTES_NONE);
	for (struct bytes lines = buffer_bytes(&a->dir->mupdate_servers); lines.n > 0;) {
		const struct bytes line = bytes_cut(&lines, '\n');

		url = bytes_from(line, 1);
		if (bytes_starts(line, BYTES_LIT("1")) == wants_wall(a))
			continue;
		if (bytes_equal_str(url, "-"))
			add_wall_name(to, "another mupdate server", BYTES_NONE);
		else
			add_wall_name(to, "the mupdate server beside ", url);
	}
	for (size_t i = 0; is_changing && config_is_set(c, "etcd_member") && config_word(c, "etcd_endpoints", i, &url);
	     i++) {
		if (!has_mupdate_server_beside(a, url))
			add_wall_name(to, "the mupdate server beside ", url);
	}
}

/* A restored server offers its accounts before it reports its mailboxes, and could not do so afterwards. */
static void list_unready_servers(struct directory *d, bool is_up, struct buffer *to)
{
	MAP_EACH (entry, &d->nodes.servers) {
		const struct server *s = entry.value;

		if (s->is_foreign || !dir_is_configured(d, s->name))
			continue;
		if (!is_up && dir_is_awaited(d, s))
			add_wall_name(to, "the first report of ", entry.key);
		if (auth_is_admin(d->config, entry.key) || auth_is_proxy(d->config, entry.key))
			add_wall_name(to, "an account outside admins and proxyservers for ", entry.key);
	}
}

/* Leave in LACKING the daemons that keep this server's setting from being the site's. */
static void complete_lacking(struct dir_accounts *a, struct registry_txn *t, struct buffer *lacking)
{
	if (wants_wall(a))
		list_unready_servers(a->dir, backend_wall_is_up(t), lacking);
	else
		buffer_clear(lacking);
	list_other_mupdate_servers(a, backend_wall_is_up(t) != wants_wall(a), lacking);
}

void wall_json(struct dir_accounts *a, struct registry_txn *t, struct buffer *lacking, struct buffer *to)
{
	if (!wants_wall(a) && !backend_wall_is_up(t))
		return;
	complete_lacking(a, t, lacking);
	json_key(to, "restrict_backends");
	buffer_add_u8(to, '{');
	json_key_bool(to, "configured", wants_wall(a));
	json_key_bool(to, "in_force", backend_wall_is_up(t));
	json_key(to, "waits_for");
	buffer_addf(to, "[%.*s]}", BYTES_FMT(buffer_bytes(lacking)));
}

static bool write_wall(void *accounts, struct registry_txn *t, struct fault *why)
{
	registry_set_flag(registry_edit(t, SITE_RECORDS, BYTES_LIT(SITE_WALL_RECORD)), "up", wants_wall(accounts));
	return true;
}

static void wall_written(void *arg, const struct fault *why)
{
	struct dir_accounts *a = arg;

	a->site_updates--;
	if (why != NULL)
		a->site_retry_ms = loop_now_ms(a->dir->loop) + ACCOUNTS_RETRY_MS;
	else if (wants_wall(a))
		log_event(LOG_INFO, "directory.backends.restricted");
	else
		log_event(LOG_WARNING, "directory.backends.unrestricted");
}

void wall_work(struct dir_accounts *a, struct registry_txn *t, struct buffer *lacking)
{
	if (!a->are_kept || backend_wall_is_up(t) == wants_wall(a))
		return;
	complete_lacking(a, t, lacking);
	if (lacking->n > 0 || registry_has_failed(t, NULL))
		return;
	a->site_updates++;
	accounts_update(a, write_wall, wall_written, a);
}
