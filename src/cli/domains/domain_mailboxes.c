/* domain_mailboxes.c - asks every server for a domain's mailboxes, or has them erased. The directory's list is not
 * enough, because it lacks deleted mailboxes. */
#include "change.h"
#include "domain_content.h"
#include "domain_data_wire.h"
#include "master_call.h"

#define DOMAIN_LIST_TIMEOUT_MS 60000

struct domain_server {
	struct domain_content *content;
	const char *name;
	bool is_foreign, is_down;
	struct master_call call;
};

static void add_found_mailboxes(struct domain_content *c, enum domain_content_kind kind, uint64_t count,
                                struct bytes example)
{
	const struct names names = names_of(c->config, BYTES_NONE, true);
	struct buffer external = { 0 }, text = { 0 };

	if (count > 0 && c->found[kind].count == 0) {
		names_to_external(&names, example, &external);
		names_mutf7_to_utf8(buffer_bytes(&external), &text);
		c->found[kind].example = arena_adopt_str(c->arena, &text);
		buffer_fini(&external);
	}
	c->found[kind].count += count;
}

static void add_reported_mailboxes(struct domain_content *c, enum domain_content_kind kind, const json_t *found)
{
	add_found_mailboxes(c, kind, json_get_number(found, "count"), json_get_bytes(found, "example"));
}

static void add_listed_mailbox(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct domain_content *c = arg;

	if (is_active && domain_has_mailbox(c->domain, name))
		add_found_mailboxes(c, DOMAIN_CONTENT_FOLDERS, 1, name);
}

static json_t *send_domain_call(struct domain_server *s, bool erases, struct fault *why)
{
	const char *domain = arena_str(&s->call.arena, s->content->domain);

	return master_call_send(&s->call, DOMAIN_DATA_CALL, json_pack("{sssb}", "domain", domain, "erase", erases),
	                        BYTES_NONE, why);
}

/* The directory's list is used for Cyrus and earlier releases, which do not know the call. Except in a purge, it is
 * also used for a server that is down. */
static bool survey_domain_server(struct domain_server *s, struct fault *why)
{
	json_t *response = s->is_foreign || s->is_down ? NULL : send_domain_call(s, false, why);
	struct domain_content *c = s->content;

	if (response == NULL)
		return (s->is_foreign || s->call.is_too_old || !c->is_purge) &&
		       cluster_list_server(c->config, bytes_of(s->name), DOMAIN_LIST_TIMEOUT_MS, add_listed_mailbox, c,
		                           why);
	add_reported_mailboxes(c, DOMAIN_CONTENT_FOLDERS, json_object_get(response, DOMAIN_DATA_FOLDERS));
	add_reported_mailboxes(c, DOMAIN_CONTENT_DELETED, json_object_get(response, DOMAIN_DATA_DELETED));
	add_reported_mailboxes(c, DOMAIN_CONTENT_RIGHTS, json_object_get(response, DOMAIN_DATA_RIGHTS));
	json_decref(response);
	return true;
}

static bool log_erased_tree(void *change, struct registry_txn *t, struct fault *why)
{
	change_add(t, change);
	return true;
}

/* Each shared tree is logged as a move without a target. If the server is restored from an older backup, it therefore
 * quarantines the tree instead of serving it to the domain's next owner. */
static bool erase_at_domain_server(struct domain_server *s, struct fault *why)
{
	struct change move = { .kind = CHANGE_MOVE, .source = s->name };
	json_t *trees = json_array();
	bool ok = true;

	for (bool has_more = !s->is_foreign; has_more;) {
		json_t *response = send_domain_call(s, true, why);

		ok = response != NULL;
		has_more = json_get_flag(response, "hasMore");
		(void)json_array_extend(trees, json_object_get(response, "trees"));
		json_decref(response);
	}
	for (size_t i = 0; ok && i < json_array_size(trees); i++) {
		move.mailbox = json_string_value(json_array_get(trees, i));
		ok = registry_remote_run(s->content->registry, log_erased_tree, &move, why);
	}
	json_decref(trees);
	return ok;
}

typedef bool domain_server_fn(struct domain_server *s, struct fault *why);

static bool visit_domain_server(struct domain_content *c, const struct cluster *cluster, const char *name,
                                domain_server_fn *fn, struct fault *why)
{
	struct domain_server s = { .content = c,
		                   .name = name,
		                   .is_foreign = cluster_server_kind(cluster, bytes_of(name)) == SERVER_FOREIGN };
	bool ok;

	s.is_down = !s.is_foreign && cluster_connected_member(cluster, bytes_of(name)) == NULL;
	if (s.is_down && c->is_purge)
		return fault_set(why, FAULT_TRANSIENT, "%s is down, and may have mail of the domain; try again later",
		                 name);
	master_call_open_server(&s.call, c->config, name);
	ok = fn(&s, why) || fault_context(why, "%s", name);
	master_call_close(&s.call);
	return ok;
}

static bool visit_domain_servers(struct domain_content *c, domain_server_fn *fn, struct fault *why)
{
	struct cluster cluster;
	struct fault later;
	bool ok = true;

	if (!cluster_read(c->config, &cluster, why))
		return false;
	for (size_t i = 0; i < cluster.server_count; i++)
		ok = visit_domain_server(c, &cluster, cluster.servers[i].name, fn, ok ? why : &later) && ok;
	if (ok && bytes_of(cluster.awaited).n > 0)
		ok = fault_set(why, FAULT_TRANSIENT, "the directory is waiting for %s; try again later",
		               cluster.awaited);
	cluster_fini(&cluster);
	return ok;
}

bool domain_mailboxes_survey(struct domain_content *c, struct fault *why)
{
	return visit_domain_servers(c, survey_domain_server, why);
}

bool domain_mailboxes_erase(struct domain_content *c, struct fault *why)
{
	return visit_domain_servers(c, erase_at_domain_server, why);
}
