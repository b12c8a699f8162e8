/* backup_cluster.c - reads the servers and the known repository from the directory, and records tests there. */
#include "backup_cluster.h"

#include "archive_site.h"
#include "backup_round.h"
#include "cluster.h"
#include "json.h"
#include "registry_remote.h"

json_t *backup_cluster_servers(const struct config *c, struct fault *why)
{
	struct cluster cluster;
	json_t *names;

	if (!cluster_read(c, &cluster, why))
		return NULL;
	names = json_array();
	for (size_t i = 0; i < cluster.server_count; i++)
		(void)json_array_append_new(names, json_string(cluster.servers[i].name));
	cluster_fini(&cluster);
	return names;
}

bool backup_cluster_identify(void *ids, struct registry_txn *t, struct fault *why)
{
	struct backup_cluster_ids *id = ids;

	(void)why;
	id->site = arena_str(id->arena, bytes_of(archive_site_id(t)));
	id->repository = arena_str(id->arena, bytes_of(backup_round_repository(t, id->config)));
	return true;
}

/* A fault may be cut within a character. */
json_t *backup_cluster_error(const struct fault *why)
{
	struct buffer quoted = { 0 };
	json_t *text;

	json_add_text(&quoted, bytes_of(why->what));
	text = json_loadb((const char *)quoted.p, quoted.n, JSON_DECODE_ANY, NULL);
	buffer_fini(&quoted);
	return text;
}

struct tested_server {
	struct bytes name;
	json_t *error;
};

static bool write_test_record(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct tested_server *s = arg;

	(void)why;
	if (s->error != NULL)
		(void)json_object_set(registry_edit(t, BACKUP_TEST_RECORDS, s->name), "error", s->error);
	else if (registry_get(t, BACKUP_TEST_RECORDS, s->name) != NULL)
		registry_remove(t, BACKUP_TEST_RECORDS, s->name);
	return true;
}

void backup_cluster_record_test(const struct config *c, const char *server, json_t *error)
{
	struct tested_server s = { bytes_of(server), error };
	struct fault why;

	if (!registry_remote_once(c, write_test_record, &s, &why))
		(void)fprintf(stderr, "warning: `roost status` will not show the test of %s: %s\n", server, why.what);
}
