/* directory.c - the role: the store of the records, who writes it, what the mupdate server tells of itself.
 *
 * One loop carries all sessions, one thread writes. A mupdate server's work is small messages: what costs is the sync,
 * and that is the writer's. */
#include "directory.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "config_advice.h"
#include "conversion_stage.h"
#include "dir_accounts.h"
#include "dir_commands.h"
#include "dir_cyrus.h"
#include "dir_etcd.h"
#include "dir_etcd_member.h"
#include "dir_etcd_registry.h"
#include "dir_etcd_survey.h"
#include "dir_follow.h"
#include "dir_frontends.h"
#include "dir_history.h"
#include "dir_indexer.h"
#include "dir_jobs.h"
#include "dir_lmdb.h"
#include "dir_members.h"
#include "dir_presence.h"
#include "dir_registry.h"
#include "dir_session.h"
#include "file.h"
#include "json.h"
#include "kv_verify.h"
#include "log.h"
#include "metric.h"
#include "peer_link.h"
#include "record_store.h"
#include "role.h"

static const char *role(const struct readiness *r)
{
	(void)r;
	return "mupdate";
}

static const char *role_of(void *arg, const char *member)
{
	struct directory *d = arg;
	struct buffer key = { 0 };
	size_t mark = bytes_find(bytes_of(member), '/');
	const char *role;

	for (size_t i = 0; member[i] != '\0'; i++)
		buffer_add_u8(&key, i < mark ? ascii_lower((uint8_t)member[i]) : (uint8_t)member[i]);
	role = dir_status_role(d, buffer_bytes(&key));
	buffer_fini(&key);
	/* Cut off from the store it may have been made another's. */
	return role != NULL && !atomic_load(&d->is_in_reach) ? "unknown" : role;
}

static int receive_pair_report(void *arg, const char *server, const char *peer, struct bytes query,
                               struct buffer *answer)
{
	return dir_cyrus_report(arg, server, peer, query, answer);
}

static void list_conditions(void *arg, struct readiness *r)
{
	struct directory *d = arg;

	readiness_require(r, GATE_CLIENTS | GATE_READY, "store", atomic_load(&d->is_in_reach),
	                  d->is_follower ? "the list of mailboxes is not here yet"
	                                 : "the directory's store is out of reach");
}

static bool names_etcd(const struct config *c)
{
	return strcmp(config_string(c, "directory_store"), "etcd") == 0;
}

static bool awaits_conversion(const struct directory *d)
{
	return d->etcd != NULL ? dir_etcd_awaits_conversion(d->etcd) : names_etcd(d->config);
}

static void status_json(void *arg, struct buffer *to)
{
	struct directory *d = arg;
	const struct readiness now = role_readiness(d->role);
	uint64_t commits, changes;
	struct bytes word;

	dir_writer_counts(d->writer, &commits, &changes);
	buffer_add_u8(to, '{');
	json_key_string(to, "role", BYTES_LIT("mupdate"));
	readiness_json(&now, to);
	json_key_u64(to, "mailboxes", atomic_load(&d->records));
	json_key_u64(to, "followers", atomic_load(&d->follower_count));
	json_key_u64(to, "sessions", atomic_load(&d->session_count));
	json_key_u64(to, "moves", atomic_load(&d->moves));
	json_key_u64(to, "commits", commits);
	if (d->follow != NULL) {
		json_key_string(to, "follows", bytes_of(d->url));
		json_key_bool(to, "connected", dir_follow_is_connected(d->follow));
	}
	json_key_string(to, "store", bytes_of(d->is_on_etcd ? "etcd" : "lmdb"));
	json_key_bool(to, "awaits_conversion", awaits_conversion(d));
	if (d->surveyor != NULL)
		dir_etcd_surveyor_json(d->surveyor, to);
	if (d->etcd != NULL)
		dir_etcd_refusal_json(d->etcd, to);
	json_key_bool(to, "store_in_reach", readiness_allows(&now, GATE_CLIENTS));
	/* With etcd, Cyrus frontends may follow another mupdate server, which this one cannot see. */
	json_key_bool(to, "expects_frontends",
	              !d->is_follower && !d->is_on_etcd && config_word(d->config, "proxyservers", 0, &word));
	if (!d->is_follower)
		dir_accounts_missing_json(to);
	role_facts_json(d->role, to);
	dir_cyrus_json(d, to);
	(void)pthread_mutex_lock(&d->told.lock);
	json_sep(to);
	buffer_add(to, buffer_bytes(&d->told.status));
	(void)pthread_mutex_unlock(&d->told.lock);
	buffer_add_u8(to, '}');
}

static void metrics(void *arg, struct buffer *to)
{
	struct directory *d = arg;
	uint64_t commits, changes;

	dir_writer_counts(d->writer, &commits, &changes);
	metric_add(to, "roost_directory_mailboxes", atomic_load(&d->records));
	metric_add(to, "roost_directory_sessions", atomic_load(&d->session_count));
	metric_add(to, "roost_directory_followers", atomic_load(&d->follower_count));
	metric_add(to, "roost_directory_full_lists_total", atomic_load(&d->full_lists));
	metric_add(to, "roost_directory_resumptions_total", atomic_load(&d->resumptions));
	metric_add(to, "roost_directory_commands_total", atomic_load(&d->commands));
	metric_add(to, "roost_directory_logins_total", atomic_load(&d->logins));
	metric_add(to, "roost_directory_moves_total", atomic_load(&d->moves));
	if (d->follow != NULL)
		metric_add(to, "roost_directory_connected", dir_follow_is_connected(d->follow) ? 1 : 0);
	metric_add(to, "roost_directory_store_up", atomic_load(&d->is_in_reach) ? 1 : 0);
	metric_add(to, "roost_directory_user_jobs", atomic_load(&d->user_jobs));
	metric_add(to, "roost_directory_ignored_total", atomic_load(&d->ignored));
	metric_add(to, "roost_directory_commits_total", commits);
	metric_add(to, "roost_directory_changes_total", changes);
	login_service_metrics(d->login_service, to);
	role_facts_metrics(d->role, to);
	tls_metrics(d->tls, to);
	(void)pthread_mutex_lock(&d->told.lock);
	buffer_add(to, buffer_bytes(&d->told.metrics));
	(void)pthread_mutex_unlock(&d->told.lock);
}

static bool is_follower(const struct config *c)
{
	return config_is_set(c, "mupdate_server");
}

static bool check_config(const struct config *c, struct fault *why)
{
	if (is_follower(c) &&
	    (config_string(c, "mupdate_authname") == NULL || config_string(c, "mupdate_password") == NULL))
		return config_fault(c, "mupdate_server", why,
		                    "makes this server a follower: set mupdate_authname and mupdate_password, too");
	if (is_follower(c) && names_etcd(c))
		return config_fault(c, "directory_store", why,
		                    "is for masters; with mupdate_server this one follows another");
	if (names_etcd(c) && !config_is_set(c, "etcd_endpoints"))
		return config_fault(c, "etcd_endpoints", why, "is missing; directory_store: etcd needs it");
	if (!names_etcd(c) && strcmp(config_string(c, "directory_conversion"), "none") != 0)
		return config_fault(c, "directory_conversion", why, "needs directory_store: etcd");
	return (!names_etcd(c) || dir_etcd_check(c, why)) && dir_etcd_member_check(c, why) && dir_members_check(c, why);
}

static void on_followed(void *arg)
{
	struct directory *d = arg;

	atomic_store(&d->is_in_reach, true);
}

static const struct dir_follow_events follow_events = { .on_changes = dir_changes_done, .on_complete = on_followed };

static void on_reach(void *arg, bool is_in_reach)
{
	struct directory *d = arg;

	atomic_store(&d->is_in_reach, is_in_reach);
	dir_registry_reach_changed(d);
	if (is_in_reach) {
		log_event(LOG_INFO, "directory.etcd.reached");
		dir_accounts_forget_reports(d);
		dir_terms_foreign(d);
		dir_awaited_begin(d);
		dir_moves_resume(d);
		return;
	}
	log_event(LOG_ERROR, "directory.etcd.out_of_reach");
	/* Others take this server for dead: whoever is connected is better served by one that is not cut off. */
	dir_sessions_end(d, "the directory's store is out of reach; try another mupdate server");
}

static const struct dir_etcd_events etcd_events = {
	.on_changes = dir_changes_done,
	.on_presence = dir_presence_heard,
	.on_reach = on_reach,
	.on_forgotten = dir_presence_forgotten,
};

/* The records' own LMDB, or the copy of those in etcd or at a followed server. */
static struct kv *open_records(struct directory *d, struct fault *why)
{
	const struct config *c = d->config;
	bool is_whole = !d->is_on_etcd;
	struct kv *kv;

	if (d->is_follower) {
		kv = dir_follow_open(c, &is_whole, why);
	} else if (d->is_on_etcd) {
		kv = dir_etcd_open_copy(c, why);
	} else {
		char *dir = dir_store_path(c);

		kv = record_store_open(dir, (size_t)config_number(c, "index_map_size"), true, why);
		free(dir);
		if (kv != NULL && !conversion_claim_store(c, &d->owner_lock, why))
			kv_close(&kv);
	}
	if (kv != NULL && !d->is_on_etcd)
		(void)kv_stored_sum(kv, &d->opened_sum);
	if (kv == NULL)
		(void)fault_context(why, "the directory's records");
	else if (!d->is_on_etcd)
		history_begin_run(kv);
	atomic_store(&d->is_in_reach, is_whole);
	return kv;
}

static bool start_writer(struct directory *d, struct fault *why)
{
	if (d->is_on_etcd) {
		if (!dir_etcd_registry_start(d->config, why))
			return false;
		if ((d->surveyor = dir_etcd_surveyor_start(d->config, why)) == NULL)
			return false;
		d->etcd = dir_etcd_new(d->config, d->kv, d->loop, &etcd_events, d, why);
		if (d->etcd != NULL)
			d->writer = dir_writer_start(dir_etcd_batch, d->etcd, d->loop, dir_changes_done, d, why);
	} else {
		d->writer = dir_writer_start(dir_lmdb_batch, d->kv, d->loop, dir_changes_done, d, why);
	}
	return d->writer != NULL;
}

static bool begin_following(struct directory *d, struct fault *why)
{
	d->follow = dir_follow_start(d->config, d->kv, d->loop, d->tls_client, &follow_events, d, why);
	return d->follow != NULL;
}

static bool open_store(void *arg, struct role *r, struct fault *why)
{
	struct directory *d = arg;

	d->role = r;
	d->loop = r->home;
	d->login_service = r->login_service;
	d->tls = r->tls_server;
	d->tls_client = r->tls_client;
	d->is_follower = is_follower(d->config);
	d->url = d->is_follower ? dir_follow_url(d->config) : must_strdup("(master)");
	if (!conversion_catch_up(d->config, why))
		return false;
	d->is_on_etcd = dir_store_is_etcd(d->config);
	dir_registry_start(d);
	d->kv = open_records(d, why);
	if (d->kv != NULL)
		d->indexer = dir_indexer_start(d->kv, d->loop);
	return d->kv != NULL && start_writer(d, why) && dir_terms_load(d, why) && dir_jobs_load(d, why) &&
	       (!d->is_follower || begin_following(d, why)) && (d->etcd == NULL || dir_etcd_start(d->etcd, why));
}

static bool begin(void *arg, struct fault *why)
{
	struct directory *d = arg;

	(void)why;
	if (!d->is_follower) {
		dir_first_begin(d);
		dir_accounts_start(d);
		dir_frontends_load(d);
		dir_cyrus_start(d);
	}
	if (!d->is_follower && d->etcd == NULL) {
		dir_awaited_begin(d);
		dir_moves_resume(d);
	}
	return true;
}

static void started(void *arg)
{
	struct directory *d = arg;

	config_advise(d->config, ADVICE_MUPDATE);
	log_event(LOG_INFO, "directory.role.started", LOG_STR("listen", role_address(d->role, "mupdate_listen")),
	          LOG_U64("mailboxes", atomic_load(&d->records)));
	peer_link_check_listener(d->config, config_string(d->config, "mupdate_listen"));
}

static void reloaded(void *arg, const struct fault *tls_why)
{
	(void)arg;
	if (tls_why != NULL)
		log_event(LOG_ERROR, "directory.tls.unreadable", LOG_FAULT(tls_why));
	log_event(LOG_INFO, "directory.role.reloaded");
}

static void stop(void *arg)
{
	struct directory *d = arg;

	d->is_stopping = true;
	if (d->role != NULL && d->role->has_started)
		log_event(LOG_INFO, "directory.role.stopping");
	timer_free(&d->settling);
	timer_free(&d->patience);
	timer_free(&d->status_timer);
	dir_indexer_stop(&d->indexer);
	dir_cyrus_stop(d);
	dir_hold_stop(d);
	dir_sessions_end(d, "shutting down");
}

/* They post to the loop, which is there until all have ended. */
static void stop_threads(void *arg)
{
	struct directory *d = arg;

	dir_etcd_give_up(d->etcd);
	dir_writer_stop(&d->writer);
	dir_etcd_stop(&d->etcd);
	dir_etcd_registry_stop();
	dir_etcd_surveyor_stop(&d->surveyor);
	dir_follow_stop(&d->follow);
}

static bool close_store(void *arg, struct fault *why)
{
	struct directory *d = arg;

	(void)why;
	dir_accounts_leave_note(d);
	free(d->url);
	kv_close(&d->kv);
	file_close(&d->owner_lock);
	dir_accounts_free(d);
	dir_cyrus_free(d);
	dir_jobs_fini(d);
	node_table_fini(&d->nodes);
	map_fini(&d->sessions);
	buffer_fini(&d->line);
	buffer_fini(&d->mupdate_servers);
	dir_status_fini(d);
	return true;
}

static const struct role_service services[] = {
	{ .key = "mupdate_listen", .accept = dir_session_accept, .too_many = "* BYE \"too many connections\"\r\n" },
	{ .key = NULL },
};

static config_check_fn *const directory_checks[] = { check_config, NULL };

static const struct role_class directory_class = {
	.identity = "mupdate",
	.kind = ROSTER_MUPDATE,
	.name = "mupdate",
	.noun = "the mupdate server",
	.needed_keys = "configdirectory mupdate_listen users_file",
	.fixed_keys = "mupdate_server mupdate_port", /* whom it follows, if anybody */
	.services = services,
	.admin = { .role = role,
	           .role_of = role_of,
	           .pair_report = receive_pair_report,
	           .status_json = status_json,
	           .metrics = metrics },
	.conditions = list_conditions,
	.checks = directory_checks,
	.check_host = dir_etcd_member_check_host,
	.open = open_store,
	.begin = begin,
	.started = started,
	.reloaded = reloaded,
	.stop = stop,
	.end = stop_threads,
	.close = close_store,
};

void directory_examine(const struct config *config, struct fault_list *to)
{
	role_examine(&directory_class, config, to);
}

void directory_examine_host(const struct config *config, struct fault_list *to)
{
	role_examine_host(&directory_class, config, to);
}

static const struct dir_hooks session_hooks = {
	.command = dir_command,
	.jobs_changed = dir_jobs_changed,
	.jobs_write = dir_jobs_write,
	.jobs_give_up = dir_jobs_give_up,
	.accounts_forget_reports = dir_accounts_forget_reports,
	.accounts_daemons_changed = dir_accounts_daemons_changed,
	.accounts_daemons_json = dir_accounts_daemons_json,
};

bool directory_run(const struct config *config, struct fault *why)
{
	struct directory d = { .hooks = &session_hooks, .config = config, .owner_lock = -1 };
	bool ok;

	list_init(&d.followers);
	list_init(&d.resumers);
	list_init(&d.watchers);
	list_init(&d.promotions);
	list_init(&d.questions);
	(void)pthread_mutex_init(&d.told.lock, NULL);
	ok = role_run(&directory_class, &d, config, why);
	(void)pthread_mutex_destroy(&d.told.lock);
	return ok;
}
