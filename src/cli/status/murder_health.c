/* murder_health.c - the roster comes from the mupdate server, or else from any daemon that can be found. */
#include "murder_health.h"

#include <dirent.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "cluster.h"
#include "directory_link.h"
#include "gather.h"
#include "http_client.h"
#include "net_address.h"
#include "words.h"

#define PROBE_MS 250        /* for frontends to try the masters */
#define FIRST_PROBE_MS 3500 /* by then the first probe of a master has passed or failed */
#define SOURCES_AGAIN 3

static json_t *roster_of_mupdate(const struct config *config, struct fault *why)
{
	struct roster *roster = roster_new(ROSTER_TOOL, config);
	struct buffer text = { 0 };
	json_t *facts = NULL;

	if (cluster_read_roster(config, roster, why)) {
		roster_json(roster, &text);
		facts = json_loadb((const char *)text.p, text.n, 0, NULL);
		if (facts == NULL)
			(void)fault_set(why, FAULT_CLIENT, "the mupdate server sent names that cannot be displayed");
	}
	buffer_fini(&text);
	roster_free(&roster);
	return facts;
}

/* ADDRESSES may be NULL. */
static void add_sources(json_t *sources, const char *addresses)
{
	struct bytes rest = bytes_of(addresses != NULL ? addresses : ""), word;

	while (words_next(&rest, &word)) {
		char *address = bytes_to_str(word);
		const char *port = strrchr(address, ':');
		bool is_any = port != NULL && net_address_is_any(address);

		(void)json_array_append_new(sources, json_pack("{s:s+}", "at", is_any ? "admin=localhost" : "admin=",
		                                               is_any ? port : address));
		free(address);
	}
}

static bool is_same_murder(const struct config *a, const struct config *b)
{
	struct bytes host;

	return config_word(a, "mupdate_server", 0, &host) && config_has_word(b, "mupdate_server", host) &&
	       config_number(a, "mupdate_port") == config_number(b, "mupdate_port");
}

/* The daemons whose configurations lie in CONFIG's folder. */
static void add_neighbours(json_t *sources, const struct config *config)
{
	const char *path = config_path(config), *slash = strrchr(path, '/');
	char *folder = must_printf("%.*s.", slash != NULL ? (int)(slash - path) + 1 : 0, path);
	DIR *dir = opendir(folder);
	const struct dirent *e;
	struct fault unread;

	while (dir != NULL && (e = readdir(dir)) != NULL) {
		char *file = must_printf("%s/%s", folder, e->d_name);
		bool may_be_one = bytes_ends(bytes_of(file), BYTES_LIT(".conf")) && e->d_type != DT_FIFO;
		struct config *other = may_be_one ? config_read(file, &unread) : NULL;

		if (other != NULL && is_same_murder(config, other))
			add_sources(sources, config_string(other, "admin_listen"));
		config_free(&other);
		free(file);
	}
	if (dir != NULL)
		(void)closedir(dir);
	free(folder);
}

/* One that is up to date is best, then a long one. 0: it is none. */
static size_t worth_of_roster(const json_t *roster)
{
	size_t count = json_array_size(json_object_get(roster, "daemons"));

	return json_get_text(roster, "disconnected")[0] == '\0' ? 2 * count : count;
}

/* SOURCES is given. NULL: none of them answers. */
static json_t *roster_of_daemons(struct gather *g, json_t *sources)
{
	json_t *best = NULL, *facts, *j;
	size_t i;

	gather_ask(g, sources, "/roster.json");
	json_array_foreach (sources, i, j) {
		if (worth_of_roster(json_object_get(j, "status")) > worth_of_roster(json_object_get(best, "status")))
			best = j;
	}
	facts = json_incref(json_object_get(best, "status"));
	json_array_foreach (json_object_get(facts, "daemons"), i, j) {
		if (json_get_flag(j, "self") && json_get_text(j, "at")[0] == '\0')
			(void)json_object_set(j, "at", json_object_get(best, "at"));
		(void)json_object_del(j, "self");
	}
	json_decref(sources);
	return facts;
}

static json_t *configured_sources(const struct config *config)
{
	json_t *sources = json_array();

	add_sources(sources, config_string(config, "status_from"));
	add_sources(sources, config_string(config, "admin_listen"));
	if (strcmp(config_path(config), CONFIG_ENVIRONMENT) != 0)
		add_neighbours(sources, config);
	return sources;
}

static json_t *sources_of(const struct health *h)
{
	json_t *sources = json_array();

	for (size_t i = h->daemon_count; i-- > 0 && json_array_size(sources) < SOURCES_AGAIN;) {
		if (json_object_get(h->daemons[i].page, "version") != NULL)
			add_sources(sources, h->daemons[i].admin);
	}
	return sources;
}

/* The first question has made frontends try the masters. A tool that asks once wants to know how that went. */
static void await_probes(struct gather *g, const json_t *daemons)
{
	json_t *probing = json_array(), *d;
	size_t i;

	json_array_foreach (daemons, i, d) {
		if (json_get_flag(json_object_get(d, "status"), "probing"))
			(void)json_array_append(probing, d);
	}
	if (json_array_size(probing) > 0) {
		(void)poll(NULL, 0, PROBE_MS);
		gather_ask(g, probing, GATHER_STATUS);
	}
	json_decref(probing);
}

static json_t *same_roster(void *facts)
{
	return json_incref(facts);
}

static void judge_after_probes(struct gather *g, json_t *facts, struct health *h_r)
{
	const uint64_t until_ms = clock_mono_ms() + FIRST_PROBE_MS;

	await_probes(g, json_object_get(facts, "daemons"));
	health_judge(facts, h_r);
	while (h_r->awaits_probes && h_r->severity < HEALTH_WARNING && clock_mono_ms() < until_ms) {
		health_fini(h_r);
		(void)poll(NULL, 0, PROBE_MS);
		json_decref(gather_status(g, same_roster, facts));
		health_judge(facts, h_r);
	}
}

struct roster_search {
	struct gather *gather;
	const struct config *config;
	const struct health *before;
	bool asks_mupdate;
	struct fault *why;
	enum murder_health_result result;
};

static json_t *find_roster(void *arg)
{
	struct roster_search *s = arg;
	json_t *facts = s->before != NULL ? roster_of_daemons(s->gather, sources_of(s->before)) : NULL;

	s->result = MURDER_SEEN;
	if (facts == NULL && s->asks_mupdate && http_client_load(s->why))
		facts = roster_of_mupdate(s->config, s->why);
	if (facts == NULL) {
		facts = roster_of_daemons(s->gather, configured_sources(s->config));
		s->result = facts != NULL ? MURDER_SEEN_WITHOUT_MUPDATE : MURDER_UNSEEN;
	}
	return facts;
}

static enum murder_health_result gather_health(const struct config *config, const struct health *before,
                                               bool asks_mupdate, struct health *h_r, struct fault *why)
{
	struct gather *g = gather_new();
	struct roster_search search = { g, config, before, asks_mupdate, why, MURDER_UNSEEN };
	json_t *facts = gather_status(g, find_roster, &search);

	if (facts != NULL) {
		if (before == NULL)
			judge_after_probes(g, facts, h_r);
		else
			health_judge(facts, h_r);
		json_decref(facts);
	}
	gather_free(&g);
	return search.result;
}

enum murder_health_result murder_health(const struct config *config, const struct health *before, struct health *h_r,
                                        struct fault *why)
{
	return gather_health(config, before, true, h_r, why);
}

enum murder_health_result murder_health_without_retry(const struct config *config, struct health *h_r,
                                                      struct fault *why)
{
	return gather_health(config, NULL, directory_is_listening(config, why), h_r, why);
}

int murder_health_check_status(enum health_severity severity)
{
	return severity == HEALTH_CRITICAL ? CHECK_CRITICAL : severity == HEALTH_WARNING ? CHECK_WARNING : CHECK_OK;
}
