/* backup_holding.c - a holder only reads the other copies, and changes only its own. It deletes by the rules of
 * retention, never because another copy lacks something, so an empty disk cannot erase anything. */
#include "backup_holding.h"

#include <string.h>
#include <sys/stat.h>

#include "backup_copies.h"
#include "backup_settings.h"
#include "clock.h"
#include "host_files.h"
#include "object_remote.h"
#include "repository_copy.h"
#include "restore_test.h"

#define READ_BACK_PERIOD_S 86400

/* The settings for the next copy in *HOLDERS that is not that of C's own member, or NULL. */
static const struct config *next_other_copy(const struct config *c, struct bytes *holders, struct arena *a)
{
	struct backup_holder h;

	while (backup_holders_next(holders, &h)) {
		if (!bytes_equal(h.name, bytes_of(config_string(c, "member"))))
			return backup_settings_of(c, arena_printf(a, OBJECT_REMOTE_SCHEME "%.*s", BYTES_FMT(h.address)),
			                          NULL, a);
	}
	return NULL;
}

enum source_state { SOURCE_OPEN, SOURCE_EMPTY, SOURCE_FAILED };

/* The caller closes FROM in any case. */
static enum source_state open_other_copy(struct repository *from, const struct config *c, const char *site,
                                         struct fault *why)
{
	if (!repository_open(from, c, why))
		return why->kind == FAULT_CLIENT ? SOURCE_EMPTY : SOURCE_FAILED;
	if (strcmp(from->site, site) == 0)
		return SOURCE_OPEN;
	(void)fault_set(why, FAULT_OPERATOR, "%s has the backups of another cluster", from->url);
	return SOURCE_FAILED;
}

/* ---- the hosts' files ---- */

/* Whether a host would have deleted the bundle NAME if it had all of L. */
static bool has_bundle_expired(const struct repository *r, const struct repository_listing *l, const char *name)
{
	const size_t folder = bytes_rfind(bytes_of(name), '/') + 1;
	size_t next = 0, end;

	while (next < l->count && strcmp(l->at[next].name, name) <= 0)
		next++;
	for (end = next; end < l->count && strncmp(l->at[end].name, name, folder) == 0;)
		end++;
	return end - next >= HOST_FILES_MIN_KEPT &&
	       host_files_time(l->at[next].name) + config_number(r->config, "backup_keep_s") <
	               host_files_time(l->at[end - 1].name);
}

static bool copy_host_files(struct repository_copy *c, struct fault *why)
{
	struct repository_listing theirs, own;
	bool ok = repository_copy_list(c, HOSTS_FOLDER, &theirs, why) &&
	          repository_list(c->to, HOSTS_FOLDER, &own, why);

	for (size_t i = 0; ok && i < theirs.count; i++)
		ok = has_bundle_expired(c->to, &own, theirs.at[i].name) ||
		     repository_copy_object(c, &theirs.at[i], &own, why);
	return ok;
}

static bool expire_host_files(struct repository *r, struct fault *why)
{
	struct repository_listing l;
	bool ok = repository_list(r, HOSTS_FOLDER, &l, why);

	for (size_t i = 0; ok && i < l.count; i++)
		ok = !has_bundle_expired(r, &l, l.at[i].name) || repository_delete(r, l.at[i].name, why);
	return ok;
}

/* ---- opening ---- */

/* The label admits writers, so it comes last: a host's next bundle must continue the numbers of its earlier ones. False
 * with WHY only for a failure of this copy. */
static bool seed_empty_copy(const struct config *c, const char *site, struct fault *why)
{
	struct bytes holders = config_words(c, "backup_holders");
	const struct config *other;
	struct repository to;
	bool ok = repository_connect(&to, c, why);

	while (ok && !repository_has_label(&to) && (other = next_other_copy(c, &holders, &to.arena)) != NULL) {
		struct repository from;
		struct repository_copy copy = { .to = &to, .from = &from };

		if (open_other_copy(&from, other, site, why) == SOURCE_OPEN)
			ok = (copy_host_files(&copy, why) && repository_copy_label(&copy, why)) ||
			     copy.has_source_failed;
		repository_close(&from);
	}
	repository_close(&to);
	return ok;
}

bool backup_holding_open(struct repository *r, const struct config *c, const char *site, const char *known,
                         struct fault *why)
{
	*r = (struct repository){ 0 };
	return (config_words(c, "backup_holders").n == 0 || seed_empty_copy(c, site, why)) &&
	       repository_open_known(r, c, site, known, why);
}

/* ---- a holder's job ---- */

struct holder_job {
	struct repository *r;
	const json_t *job;
	json_t *servers; /* of backup_copies_read() */
	json_t *outcome;
};

/* The name that the registry has for the server with the folder NAME. */
static const char *registered_server(const struct holder_job *j, const char *name)
{
	const char *server;
	json_t *serials;

	json_object_foreach (j->servers, server, serials) {
		if (strcmp(repository_name(server, &j->r->arena), name) == 0)
			return server;
	}
	return name;
}

static bool expire_own_copy(const struct holder_job *j, struct fault *why)
{
	const char *server;
	json_t *serials;

	if (!j->r->may_delete)
		return true;
	json_object_foreach (j->servers, server, serials) {
		if (!repository_expire(j->r, repository_name(server, &j->r->arena),
		                       json_get_number(serials, "kept_from"), json_get_number(j->job, "cutoff"), why))
			return false;
	}
	return expire_host_files(j->r, why);
}

/* A copy must not take the space that the member needs for mail. */
static uint64_t reserve_beside_copy(const struct repository *r)
{
	const char *name, *partition;
	struct stat copy, mail;

	for (size_t i = 0; config_family(r->config, "partition-", i, &name, &partition); i++) {
		if (stat(r->url, &copy) == 0 && stat(partition, &mail) == 0 && copy.st_dev == mail.st_dev)
			return disk_reserve_for_mail(r->config, r->url);
	}
	return 0;
}

/* The runs read back only the copy to which they write. */
static bool read_own_copy_back(const struct holder_job *j, struct repository_copy *c, struct fault *why)
{
	const json_t *last = json_object_get(j->job, "read_back");
	const char *position = json_get_text(last, "position");
	const uint64_t now = (uint64_t)clock_wall_s(), then = last != NULL ? json_get_number(last, "time") : now;
	const uint64_t elapsed = now - then < READ_BACK_PERIOD_S ? now - then : READ_BACK_PERIOD_S;
	const uint64_t bytes = config_number(j->r->config, "backup_verify_budget") * elapsed / READ_BACK_PERIOD_S;

	if (bytes > 0 && !repository_copy_read_back(c, bytes, &position, why))
		return false;
	(void)json_object_set_new(j->outcome, "read_back",
	                          json_pack("{s:s, s:I}", "position", position, "time", (json_int_t)now));
	return true;
}

static bool copy_all_servers(const struct holder_job *j, struct repository_copy *c, struct fault *why)
{
	struct backup_points theirs;

	if (!repository_points(c->from, NULL, &theirs, why)) {
		c->has_source_failed = true;
		return false;
	}
	for (size_t i = 0; i < theirs.count; i++) {
		const char *server = theirs.at[i].server;
		const json_t *serials = json_object_get(j->servers, registered_server(j, server));

		if ((i == 0 || strcmp(theirs.at[i - 1].server, server) != 0) &&
		    !repository_copy_server(c, server, json_get_number(serials, "kept_from"), why))
			return false;
	}
	return true;
}

static bool fetch_from_holder(const struct holder_job *j, const struct config *other, struct fault *why)
{
	struct repository from;
	struct repository_copy c = { .to = j->r, .from = &from, .reserve = reserve_beside_copy(j->r) };
	const enum source_state state = open_other_copy(&from, other, j->r->site, why);
	const bool ok = state == SOURCE_EMPTY || (state == SOURCE_OPEN && copy_host_files(&c, why) &&
	                                          copy_all_servers(j, &c, why) && read_own_copy_back(j, &c, why));
	const bool is_unreached = !ok && (state == SOURCE_FAILED || c.has_source_failed);

	if (is_unreached)
		(void)json_object_set_new(j->outcome, "unreached", backup_record_text(why->what));
	registry_set_number(j->outcome, "replaced", json_get_number(j->outcome, "replaced") + c.replaced);
	repository_close(&from);
	return ok || is_unreached;
}

static json_t *provide_json_member(json_t *object, const char *key)
{
	if (json_object_get(object, key) == NULL)
		(void)json_object_set_new(object, key, json_object());
	return json_object_get(object, key);
}

/* With HAS_ALL, no other copy has more. A later point is then lost with its disk, and is not waited for. */
static bool report_own_points(const struct holder_job *j, bool has_all, struct fault *why)
{
	json_t *report = provide_json_member(j->outcome, "points"), *serials;
	struct backup_points own;
	const char *server;

	if (!repository_points(j->r, NULL, &own, why))
		return false;
	for (const struct backup_point *p = own.at; p < own.at + own.count; p++) {
		json_t *points = provide_json_member(report, registered_server(j, p->server));
		const uint64_t newest = json_get_number(points, "newest");

		if (newest == 0)
			registry_set_number(points, "oldest", p->serial);
		else if (p->serial > newest)
			registry_set_number(points, "holes", json_get_number(points, "holes") + p->serial - newest - 1);
		registry_set_number(points, "newest", p->serial);
	}
	json_object_foreach (has_all ? j->servers : NULL, server, serials) {
		if (json_get_number(serials, "last_serial") >
		    json_get_number(json_object_get(report, server), "newest"))
			registry_set_number(provide_json_member(report, server), "newest",
			                    json_get_number(serials, "last_serial"));
	}
	return true;
}

/* The first deletion makes room. The second removes the last two points of a copy that was far behind. */
bool backup_holding_update(struct repository *r, const json_t *job, json_t *outcome, struct fault *why)
{
	const struct holder_job j = { r, job, json_object_get(json_object_get(job, "copy"), "servers"), outcome };
	struct bytes holders = config_words(r->config, "backup_holders");
	const struct config *other;
	struct fault ignored;
	bool ok = expire_own_copy(&j, why);

	while (ok && (other = next_other_copy(r->config, &holders, &r->arena)) != NULL)
		ok = fetch_from_holder(&j, other, why);
	ok = ok && expire_own_copy(&j, why);
	return report_own_points(&j, ok && json_object_get(outcome, "unreached") == NULL, ok ? why : &ignored) && ok;
}

/* ---- reading ---- */

struct copy_rank {
	const struct config *config; /* NULL: none is available */
	uint64_t serials;            /* the sum of the servers' newest */
	size_t count;
};

static void rank_copy(const struct config *c, struct copy_rank *best)
{
	struct copy_rank rank = { .config = c };
	struct backup_points all;
	struct repository r;
	struct fault why;

	if (repository_open(&r, c, &why) && repository_points(&r, NULL, &all, &why)) {
		for (rank.count = 0; rank.count < all.count; rank.count++) {
			const struct backup_point *p = &all.at[rank.count];

			if (rank.count + 1 == all.count || strcmp(p[1].server, p->server) != 0)
				rank.serials += p->serial;
		}
		if (best->config == NULL || rank.serials > best->serials ||
		    (rank.serials == best->serials && rank.count > best->count))
			*best = rank;
	} else {
		(void)fprintf(stderr, "warning: a copy of the backups is unavailable: %s\n", why.what);
	}
	repository_close(&r);
}

const struct config *backup_holding_choose(const struct config *c, struct arena *a)
{
	struct bytes holders = config_words(c, "backup_holders");
	struct copy_rank best = { 0 };
	const struct config *other;

	if (holders.n > 0 && config_string(c, "backup_url") != NULL)
		rank_copy(c, &best);
	while ((other = next_other_copy(c, &holders, a)) != NULL)
		rank_copy(other, &best);
	return best.config != NULL ? best.config : c;
}
