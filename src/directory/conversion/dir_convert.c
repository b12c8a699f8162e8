/* dir_convert.c - the order of a conversion. The store is closed before etcd takes over, so the two never serve at the
 * same time, wherever the command is interrupted. */
#include "dir_convert.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "clock.h"
#include "conversion_copy.h"
#include "conversion_stage.h"
#include "dir_etcd.h"
#include "dir_etcd_survey.h"
#include "record_store.h"
#include "thread.h"

/* While the server runs: everything, and then what has changed during that time. */
#define LIVE_UPDATES 2
#define HOSTS_READY_MS 5000
#define SERVER_STOP_MS 60000
/* A server that is starting or ending has the store without being its owner. */
#define UNOWNED_MS 5000
#define POLL_MS 20

struct conversion {
	const struct config *config;
	FILE *to;
	char *path;
	struct etcd *etcd;
	struct conversion_copy *copy;
	size_t mailboxes;
};

static bool check_conversion_keys(const struct config *c, struct fault *why)
{
	if (strcmp(config_string(c, "directory_conversion"), "target") == 0)
		return config_fault(c, "directory_conversion", why,
		                    "this host is a target; run the command on the host of the single mupdate server");
	if (strcmp(config_string(c, "directory_conversion"), "source") != 0 || !config_is_set(c, "etcd_member") ||
	    strcmp(config_string(c, "directory_store"), "etcd") != 0 || !config_is_set(c, "configdirectory"))
		return fault_set(
			why, FAULT_OPERATOR,
			"%s: is not prepared for a conversion; add two hosts with `roost setup --mupdate HOST,HOST`, "
			"and install the folders",
			config_path(c));
	return true;
}

static bool is_host_ready(const struct config *c, const struct surveyed_host *h, struct fault *why)
{
	if (h->mupdate == MUPDATE_RUNS)
		return fault_set(
			why, FAULT_OPERATOR,
			"the mupdate server beside %.*s already serves from etcd; set directory_conversion: target there, and restart it",
			BYTES_FMT(h->url));
	if (h->mupdate == MUPDATE_ABSENT && !bytes_equal_str(h->url, config_string(c, "etcd_member")))
		return fault_set(why, FAULT_OPERATOR,
		                 "no mupdate server runs beside %.*s; start roost-mupdate on that host",
		                 BYTES_FMT(h->url));
	return true;
}

static bool are_hosts_ready(const struct config *c, struct fault *why)
{
	struct etcd_survey s;

	dir_etcd_survey(c, &s);
	for (const struct surveyed_host *h = s.hosts; h < s.hosts + s.count; h++) {
		if (!h->is_up)
			return fault_set(why, FAULT_OPERATOR,
			                 "etcd is not ready; check roost-etcd on all its hosts, and the firewall: %s",
			                 h->why.what);
	}
	for (size_t i = 0; i < s.count; i++) {
		if (!is_host_ready(c, &s.hosts[i], why))
			return false;
	}
	return true;
}

/* The units may have been started a moment ago. */
static bool await_hosts(const struct config *c, struct fault *why)
{
	const uint64_t deadline = clock_mono_ms() + HOSTS_READY_MS;

	while (!are_hosts_ready(c, why)) {
		if (clock_mono_ms() >= deadline)
			return false;
		thread_sleep_us(10 * POLL_MS * 1000);
	}
	return true;
}

static size_t store_map_size(const struct conversion *v)
{
	return (size_t)config_number(v->config, "index_map_size");
}

/* A mupdate server of an earlier version does not claim the store, so take_store() could not stop it. */
static bool check_store_owner(const struct conversion *v, struct fault *why)
{
	return conversion_store_owner(v->config) != 0 || !kv_is_in_use(v->path, NULL) ||
	       fault_set(why, FAULT_OPERATOR,
	                 "%s: its mupdate server runs an earlier version, or is still starting; "
	                 "restart roost-mupdate, and try again when it serves",
	                 v->path);
}

static bool copy_while_serving(struct conversion *v, struct fault *why)
{
	struct kv *store = record_store_open_reader(v->path, store_map_size(v), why);
	bool ok = store != NULL;

	(void)fprintf(v->to, "Copying the directory to etcd while it serves\n");
	(void)fflush(v->to);
	for (int i = 0; ok && i < LIVE_UPDATES; i++)
		ok = conversion_copy_update(v->copy, store, &v->mailboxes, why);
	kv_close(&store);
	return ok;
}

/* Stop the mupdate server, and open its store for writing. That keeps the server out when systemd starts it again. */
static struct kv *take_store(const struct conversion *v, struct fault *why)
{
	uint64_t deadline = clock_mono_ms() + UNOWNED_MS;
	pid_t stopped = 0;
	struct kv *store;

	while ((store = record_store_open(v->path, store_map_size(v), true, why)) == NULL &&
	       clock_mono_ms() < deadline) {
		const pid_t owner = conversion_store_owner(v->config);

		if (owner != 0 && owner != stopped) {
			if (kill(owner, SIGTERM) != 0 && errno != ESRCH) {
				(void)fault_errno(why, FAULT_OPERATOR, errno, "cannot stop the mupdate server");
				return NULL;
			}
			if (stopped == 0)
				deadline = clock_mono_ms() + SERVER_STOP_MS;
			stopped = owner;
		}
		thread_sleep_us(POLL_MS * 1000);
	}
	return store;
}

static bool switch_to_etcd(struct conversion *v, struct fault *why)
{
	const uint64_t began_ms = clock_mono_ms();
	struct kv *store = take_store(v, why);
	const bool ok = store != NULL && conversion_copy_update(v->copy, store, &v->mailboxes, why) &&
	                conversion_set_stage(v->config, STAGE_CLOSED, why) && conversion_copy_commit(v->copy, why) &&
	                conversion_set_stage(v->config, STAGE_DONE, why);

	kv_close(&store);
	if (ok)
		(void)fprintf(v->to,
		              "etcd has taken over %zu mailboxes after a pause of %" PRIu64 " ms\n"
		              "The mupdate server of this host was stopped. systemd starts it again, now on etcd.\n",
		              v->mailboxes, clock_mono_ms() - began_ms);
	else if (conversion_stage(v->config) == STAGE_CLOSED)
		(void)fault_context(why, "there may be no directory until you run this command again");
	return ok;
}

static bool convert_store(struct conversion *v, struct fault *why)
{
	const enum conversion_stage stage = conversion_stage(v->config);
	bool is_committed;

	if (stage == STAGE_PENDING && !check_store_owner(v, why))
		return false;
	if (conversion_is_committed(v->config, v->etcd, &is_committed, why) && is_committed) {
		if (stage == STAGE_PENDING)
			return fault_set(
				why, FAULT_OPERATOR,
				"etcd already holds a directory, so %s is not used by all; restart roost-mupdate here",
				v->path);
		(void)fprintf(v->to, "The directory is already in etcd\n");
		return stage != STAGE_CLOSED || conversion_set_stage(v->config, STAGE_DONE, why);
	}
	/* Without the store, the cluster has no directory: any majority of etcd is better than waiting. */
	if (stage != STAGE_CLOSED && !await_hosts(v->config, why))
		return false;
	if (stage == STAGE_NO_STORE || stage == STAGE_DONE)
		return fault_set(
			why, FAULT_OPERATOR,
			"%s: %s; fill etcd with `roost mupdate import`, or remove directory_conversion on all hosts",
			v->path,
			stage == STAGE_DONE ? "was converted before, and is out of date" : "holds no directory");
	v->copy = conversion_copy_begin(v->config, v->etcd, why);
	return v->copy != NULL &&
	       (stage == STAGE_CLOSED || (copy_while_serving(v, why) && await_hosts(v->config, why))) &&
	       switch_to_etcd(v, why);
}

bool directory_convert(const struct config *c, FILE *to, struct fault *why)
{
	struct conversion v = { .config = c, .to = to };
	bool ok;

	if (!check_conversion_keys(c, why) || (v.etcd = dir_etcd_client(c, why)) == NULL)
		return false;
	v.path = dir_store_path(c);
	ok = convert_store(&v, why);
	conversion_copy_free(&v.copy);
	etcd_close(&v.etcd);
	free(v.path);
	return ok;
}
