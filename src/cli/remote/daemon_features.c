/* daemon_features.c - each daemon publishes its features with its naming rules. */
#include "daemon_features.h"

#include <string.h>

#include "cluster.h"
#include "directory_link.h"
#include "password_hash.h"
#include "registry_remote.h"
#include "user_name.h"

struct feature_check {
	const char *feature, *what;
	struct cluster cluster;
};

static bool is_feature_of_0_5_0(const char *feature)
{
	return strcmp(feature, NAMING_KNOWS_GROUPS_AND_DOMAINS) == 0 ||
	       strcmp(feature, NAMING_KNOWS_ACCESS_RULES) == 0 || strcmp(feature, NAMING_KNOWS_PASSLIB_HASHES) == 0;
}

/* A host that has gone back to 0.5.0 keeps the flags in its RECORD. But that release removes an empty NAMING_ORPHAN. */
static bool daemon_has_feature(const json_t *record, const char *feature)
{
	if (!is_feature_of_0_5_0(feature) && json_object_get(record, NAMING_ORPHAN) == NULL)
		return false;
	return json_get_flag(record, feature);
}

static bool check_daemon_release(const struct feature_check *check, struct registry_txn *t,
                                 const struct cluster_node *node, struct fault *why)
{
	struct buffer name = { 0 };
	bool knows;

	user_name_lower(bytes_of(node->server), &name);
	buffer_addf(&name, "/%s", node->name);
	knows = daemon_has_feature(registry_peek(t, NAMING_RECORDS, buffer_bytes(&name)), check->feature);
	buffer_fini(&name);
	/* A Cyrus backend has no addresses here, and never reads the registry. */
	return knows || services_empty(&node->at) ||
	       fault_set(why, FAULT_LIMIT, "%s only after all daemons are upgraded, and %s is not", check->what,
	                 node->name);
}

static bool check_daemon_releases(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct feature_check *check = arg;
	const struct cluster *c = &check->cluster;
	bool ok = true;

	for (size_t i = 0; ok && i < c->front_count; i++)
		ok = check_daemon_release(check, t, &c->fronts[i], why);
	for (size_t i = 0; ok && i < c->member_count; i++)
		ok = check_daemon_release(check, t, &c->members[i], why);
	return ok;
}

bool daemon_features_check(const struct config *config, const char *feature, const char *what, struct fault *why)
{
	struct feature_check check = { .feature = feature, .what = what };
	const bool ok = cluster_read(config, &check.cluster, why) &&
	                registry_remote_once(config, check_daemon_releases, &check, why);

	cluster_fini(&check.cluster);
	return ok;
}

static bool is_earlier_directory(const struct config *config, struct bytes server, unsigned level)
{
	struct config *only = directory_config_of_one(config, server);
	struct directory_link *link = directory_link_new(NULL);
	bool is_earlier = false;
	struct fault ignored;

	if (directory_is_listening(only, NULL) && directory_link_connect(link, only, &ignored))
		is_earlier = directory_link_level(link) < level;
	directory_link_free(&link);
	config_free(&only);
	return is_earlier;
}

bool daemon_features_check_directory(const struct config *config, unsigned level, const char *what, struct fault *why)
{
	struct bytes server;

	for (size_t i = 0; config_word(config, "mupdate_server", i, &server); i++) {
		if (is_earlier_directory(config, server, level))
			return fault_set(
				why, FAULT_LIMIT,
				"%s only after all daemons are upgraded, and the mupdate server at %.*s is not", what,
				BYTES_FMT(server));
	}
	return true;
}

bool daemon_features_check_hash(const struct config *config, struct bytes hash, struct fault *why)
{
	return !password_hash_needs_upgrade(hash) ||
	       daemon_features_check(config, NAMING_KNOWS_PASSLIB_HASHES, "a hash of this scheme can be stored", why);
}
