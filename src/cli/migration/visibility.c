/* visibility.c - the directory's records of a tree, and the standby copies that are left of it. */
#include "visibility.h"

#include <stdio.h>

#include "differences.h"
#include "location.h"
#include "mailbox_type.h"
#include "names.h"
#include "standby_list.h"

#define VISIBILITY_LIST_MS 120000

static void note_visible_record(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct visibility *v = arg;
	const struct bytes server = location_of(location).server;
	const struct cluster_node *master;

	if (!names_is_in_tree(name, v->root))
		return;
	(void)map_put(&v->listed, name, v);
	master = standby_master(v->cluster, server);
	if (master != NULL && (v->home == NULL || bytes_equal(name, v->root)))
		v->home = master;
	if (master != NULL && is_active) {
		if (mailbox_is_mail(acl))
			(void)map_put(&v->mail, name, v);
		else
			v->others++;
		return;
	}
	/* Cyrus creates this at a ManageSieve login, even at that of the comparison. Roost has no such mailbox. */
	if (master == NULL && names_is_user_root(v->root) && bytes_equal_str(bytes_from(name, v->root.n), ".#sieve"))
		return;
	differences_add(v->out, name, "the directory has it %s %.*s", is_active ? "at" : "reserved for",
	                BYTES_FMT(server));
	v->problems++;
}

/* Without a home any server may have the copies. */
bool visibility_check(struct visibility *v, const struct config *config, struct fault *why)
{
	struct standby_list copies = { 0 };
	bool ok = cluster_list_tree(config, v->root, VISIBILITY_LIST_MS, note_visible_record, v, why);

	for (size_t i = 0; ok && i < v->cluster->server_count; i++) {
		const struct cluster_node *master = standby_master(v->cluster, bytes_of(v->cluster->servers[i].name));

		if (master != NULL && (v->home == NULL || master == v->home))
			ok = standby_list_read(&copies, config, master, v->root, why);
	}
	for (size_t i = 0; i < copies.count; i++)
		differences_add(v->out, copies.at[i].name, "it is a standby copy on %s, which clients do not see",
		                copies.at[i].master->server);
	v->problems += copies.count;
	arena_fini(&copies.arena);
	return ok;
}

void visibility_fini(struct visibility *v)
{
	map_fini(&v->mail);
	map_fini(&v->listed);
}
