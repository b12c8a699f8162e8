/* backup_cluster.c - reads the servers and the known repository from the directory, and records tests there. */
#include "backup_cluster.h"

#include "archive_site.h"
#include "backup_test.h"
#include "cluster.h"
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

struct tested_server {
	struct bytes name;
	const char *error;
};

static bool write_test_record(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct tested_server *s = arg;
	const struct backup_test_outcome outcome = { .stored = UINT64_MAX, .error = s->error };

	(void)why;
	backup_test_record(t, s->name, &outcome);
	return true;
}

void backup_cluster_record_test(const struct config *c, const char *server, const json_t *error)
{
	struct tested_server s = { bytes_of(server), json_string_value(error) };
	struct fault why;

	if (!registry_remote_once(c, write_test_record, &s, &why))
		(void)fprintf(stderr, "warning: `roost status` will not show the test of %s: %s\n", server, why.what);
}
