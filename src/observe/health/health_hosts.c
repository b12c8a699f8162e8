/* health_hosts.c - reads the hosts of the site's plan, and derives the state of each from that of its daemons.
 *
 * Every daemon's page has its copy of the records (role_site_hosts.c), so the hosts are known without the directory. */
#include "health_hosts.h"

#include <string.h>
#include <sys/param.h>

#include "health_private.h"
#include "words.h"

static const json_t *newest_plan(const struct health *h)
{
	const json_t *newest = NULL;

	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		const json_t *plan = json_object_get(d->page, "site_hosts");

		if (json_get_number(plan, "version") > json_get_number(newest, "version"))
			newest = plan;
	}
	return newest;
}

/* Whether TEXT can be a host's name or address, and so is safe in a command that the operator copies. */
static bool is_plain_host(const char *text)
{
	for (const char *c = text; *c != '\0'; c++) {
		if (!ascii_is_alnum((uint8_t)*c) && strchr(".:-_", *c) == NULL)
			return false;
	}
	return text[0] != '\0' && text[0] != '-';
}

static void read_host_lists(struct health *h, struct health_host *host, const json_t *j)
{
	const json_t *members = json_object_get(j, "members"), *addresses = json_object_get(j, "addresses");

	host->member_count = MIN(json_array_size(members), HEALTH_MAX_HOST_ITEMS);
	host->members = arena_array(&h->arena, host->member_count + 1, sizeof(*host->members));
	for (size_t i = 0; i < host->member_count; i++) {
		host->members[i].server = health_say(h, "%s", json_get_text(json_array_get(members, i), "server"));
		host->members[i].name = health_say(h, "%s", json_get_text(json_array_get(members, i), "name"));
	}
	host->addresses = arena_array(&h->arena, HEALTH_MAX_HOST_ITEMS, sizeof(*host->addresses));
	for (size_t i = 0; i < MIN(json_array_size(addresses), HEALTH_MAX_HOST_ITEMS); i++) {
		const char *address = json_string_value(json_array_get(addresses, i));

		if (address != NULL && is_plain_host(address))
			host->addresses[host->address_count++] = address;
	}
}

static void read_host(struct health *h, const json_t *j)
{
	struct health_host *host = &h->hosts[h->host_count++];

	*host = (struct health_host){
		.id = health_number(j, "id"),
		.name = health_say(h, "%s", json_get_text(j, "name")),
		.frontend = health_say(h, "%s", json_get_text(j, "frontend")),
		.error = health_say(h, "%s", json_get_text(j, "error")),
		.has_mupdate = json_get_flag(j, "mupdate"),
		.has_backups = json_get_flag(j, "backups"),
		.is_in_maintenance = json_get_flag(j, "maintenance"),
		.is_rebooting = health_number(j, "reboot") != 0 &&
		                health_number(j, "reboot_age_s") < HEALTH_MAX_REBOOT_S,
		.has_joined = json_get_flag(j, "joined"),
		.is_behind = health_number(j, "serial") < health_number(h->plan, "serial"),
	};
	host->operand = is_plain_host(host->name) ? host->name : "NAME";
	read_host_lists(h, host, j);
}

static bool host_has_daemon(const struct health_host *host, const struct health_daemon *d)
{
	if (d->role == HEALTH_FRONTEND)
		return host->frontend[0] != '\0' && strcmp(host->frontend, d->name) == 0;
	HEALTH_EACH (m, host->members, host->member_count) {
		if (d->role == HEALTH_MEMBER && strcasecmp(m->server, d->server) == 0 && strcmp(m->name, d->name) == 0)
			return true;
	}
	return false;
}

/* ADDRESS is [SCHEME://]HOST[:PORT], with brackets around an IPv6 address. */
static bool is_address_of(const struct health_host *host, const char *address)
{
	const char *scheme_end = strstr(address, "://"), *name = scheme_end != NULL ? scheme_end + 3 : address;
	const struct bytes bare = name[0] == '[' ? bytes_make(name + 1, strcspn(name + 1, "]"))
	                                         : bytes_make(name, strcspn(name, ":/"));

	HEALTH_EACH (own, host->addresses, host->address_count) {
		if (bytes_equal_nocase_str(bare, *own))
			return true;
	}
	return bytes_equal_nocase_str(bare, host->name);
}

bool health_host_has_member_of(const struct health_host *host, const struct health_server *s)
{
	HEALTH_EACH (m, host->members, host->member_count) {
		if (strcasecmp(m->server, s->name) == 0)
			return true;
	}
	return false;
}

size_t health_count_copies(const struct health_server *s)
{
	size_t copies = 0;

	HEALTH_EACH (m, s->members, s->count)
		copies += m->life != HEALTH_DOWN && bytes_has_word(bytes_of(s->in_sync), bytes_of(m->name));
	return copies;
}

size_t health_count_mupdate_hosts(const struct health *h)
{
	size_t count = 0;

	HEALTH_EACH (host, h->hosts, h->host_count)
		count += host->has_mupdate;
	return count;
}

static struct health_host *find_host_of(const struct health *h, const struct health_daemon *d)
{
	HEALTH_EACH (host, h->hosts, h->host_count) {
		if (host_has_daemon(host, d))
			return host;
		if (d->role == HEALTH_MUPDATE && host->has_mupdate &&
		    (health_count_mupdate_hosts(h) == 1 ||
		     is_address_of(host, json_get_text(h->facts, "mupdate_server"))))
			return host;
	}
	return NULL;
}

/* The mupdate server lists the member of a removed host until it restarts. A member that the operator has added by hand
 * is on no host either, but its master knows it. */
static bool is_removed_member(const struct health *h, const struct health_daemon *m)
{
	if (h->plan == NULL || m->role != HEALTH_MEMBER || m->host != NULL || m->is_joined || m->page != NULL)
		return false;
	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		if (strcmp(d->server, m->server) == 0 && strcmp(json_get_text(d->page, "role"), "master") == 0)
			return health_peer(d->page, m->name) == NULL &&
			       !bytes_has_word(bytes_of(json_get_text(d->page, "in_sync")), bytes_of(m->name));
	}
	return false;
}

void health_read_hosts(struct health *h)
{
	const json_t *all;

	h->plan = newest_plan(h);
	all = json_object_get(h->plan, "hosts");
	h->hosts = arena_array(&h->arena, MIN(json_array_size(all), HEALTH_MAX_HOSTS) + 1, sizeof(*h->hosts));
	/* A site that was reduced to one host keeps the records, but no service keeps them current. */
	for (size_t i = 0; json_array_size(all) > 1 && i < MIN(json_array_size(all), HEALTH_MAX_HOSTS); i++)
		read_host(h, json_array_get(all, i));
	HEALTH_EACH (d, h->daemons, h->daemon_count)
		d->host = find_host_of(h, d);
	for (size_t i = h->daemon_count; i-- > 0;) {
		if (is_removed_member(h, &h->daemons[i]))
			h->daemons[i] = h->daemons[--h->daemon_count];
	}
}

static bool is_in_etcd(const json_t *members, const struct health_host *host)
{
	for (size_t i = 0; i < json_array_size(members); i++) {
		if (is_address_of(host, json_get_text(json_array_get(members, i), "url")))
			return true;
	}
	return false;
}

/* Until the mupdate servers follow the plan, etcd has a replaced host under its former name. */
const struct health_host *health_host_of_etcd(const struct health *h, const char *url)
{
	const json_t *members = json_object_get(h->mupdate->page, "etcd_members");
	const struct health_host *renamed = NULL;

	HEALTH_EACH (host, h->hosts, h->host_count) {
		if (host->has_mupdate && is_address_of(host, url))
			return host;
		if (host->has_mupdate && !host->has_joined && !is_in_etcd(members, host))
			renamed = host;
	}
	return renamed;
}

static bool are_daemons_down(const struct health *h, const struct health_host *host)
{
	size_t count = 0;

	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		if (d->host == host && d->life != HEALTH_DOWN)
			return false;
		count += d->host == host;
	}
	return count > 0;
}

/* A lost mupdate server is listed until its lease ends, which must not outweigh everything else on its host. */
static bool runs_directory(const struct health *h, const struct health_host *host, const json_t *member)
{
	if (json_get_flag(member, "up"))
		return true;
	return json_get_flag(member, "mupdate_up") && !are_daemons_down(h, host);
}

/* Without a majority no member answers, so nothing is known. */
static enum health_life life_by_etcd(const struct health *h, const struct health_host *host)
{
	const json_t *members = json_object_get(h->mupdate->page, "etcd_members"), *m;
	enum health_life life = HEALTH_UNKNOWN;
	bool has_majority = false;
	size_t i;

	json_array_foreach (members, i, m) {
		has_majority = has_majority || json_get_flag(m, "up");
		if (is_address_of(host, json_get_text(m, "url")))
			life = runs_directory(h, host, m) ? HEALTH_UP : HEALTH_DOWN;
	}
	return host->has_mupdate && has_majority ? life : HEALTH_UNKNOWN;
}

/* The host has been down since the last of its daemons was lost. A new directory may never have seen any of them. */
static void find_host_life(const struct health *h, struct health_host *host)
{
	const enum health_life by_etcd = life_by_etcd(h, host);
	const bool is_missing = (host->member_count > 0 || host->frontend[0] != '\0') && health_roster_is_complete(h);
	bool has[] = {
		[HEALTH_UNKNOWN] = false, [HEALTH_UP] = by_etcd == HEALTH_UP, [HEALTH_DOWN] = by_etcd == HEALTH_DOWN
	};

	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		if (d->host != host)
			continue;
		has[d->life] = true;
		if (d->lost_s > 0 && (host->lost_s == 0 || d->lost_s < host->lost_s))
			host->lost_s = d->lost_s;
	}
	if (has[HEALTH_UP])
		host->life = HEALTH_UP;
	else if ((has[HEALTH_DOWN] || is_missing) && !has[HEALTH_UNKNOWN])
		host->life = HEALTH_DOWN;
}

static enum health_host_state state_of_host(const struct health_host *host)
{
	if (!host->has_joined)
		return HEALTH_HOST_INVITED;
	if (host->is_in_maintenance || host->is_rebooting)
		return HEALTH_HOST_MAINTENANCE;
	if (host->life != HEALTH_UP)
		return host->life == HEALTH_DOWN ? HEALTH_HOST_DOWN : HEALTH_HOST_UNKNOWN;
	return host->is_behind || host->error[0] != '\0' ? HEALTH_HOST_BEHIND : HEALTH_HOST_UP;
}

void health_find_host_states(struct health *h)
{
	HEALTH_EACH (host, h->hosts, h->host_count) {
		find_host_life(h, host);
		/* The age of a notice depends on the host's clock, and this time does not. */
		if (host->life == HEALTH_DOWN && host->lost_s >= HEALTH_MAX_REBOOT_S)
			host->is_rebooting = false;
		host->state = state_of_host(host);
		host->is_absent = host->state == HEALTH_HOST_DOWN || host->state == HEALTH_HOST_MAINTENANCE ||
		                  (host->state == HEALTH_HOST_INVITED && host->life != HEALTH_UP);
	}
}

static const struct {
	const char *name, *text;
} host_states[] = {
	[HEALTH_HOST_UNKNOWN] = { "unknown", "unknown" },
	[HEALTH_HOST_UP] = { "up", "up" },
	[HEALTH_HOST_DOWN] = { "down", "down" },
	[HEALTH_HOST_MAINTENANCE] = { "maintenance", "in maintenance" },
	[HEALTH_HOST_INVITED] = { "invited", "invited" },
	[HEALTH_HOST_BEHIND] = { "behind", "behind the plan" },
};

const char *health_host_state_name(const struct health_host *host)
{
	return host_states[host->state].name;
}

const char *health_host_state_text(const struct health_host *host)
{
	return host_states[host->state].text;
}

const char *health_host_daemons(struct health *h, const struct health_host *host)
{
	const char *names = "";

	HEALTH_EACH (m, host->members, host->member_count)
		names = health_join(h, names, m->name);
	return host->frontend[0] != '\0' ? health_join(h, names, host->frontend) : names;
}

const char *health_host_roles(struct health *h, const struct health_host *host)
{
	const char *roles = health_host_daemons(h, host);

	if (host->has_mupdate)
		roles = health_join(h, roles, "mupdate");
	return host->has_backups ? health_join(h, roles, "backups") : roles;
}

static json_t *host_json(const struct health_host *host)
{
	json_t *members = json_array(), *addresses = json_array();

	HEALTH_EACH (m, host->members, host->member_count)
		(void)json_array_append_new(members, json_pack("{s:s, s:s}", "server", m->server, "name", m->name));
	HEALTH_EACH (address, host->addresses, host->address_count)
		(void)json_array_append_new(addresses, json_string(*address));
	return json_pack("{s:I, s:s, s:s, s:s, s:o, s:s?, s:o, s:b, s:b, s:o, s:s?}", "id", (json_int_t)host->id,
	                 "name", host->name, "state", health_host_state_name(host), "severity",
	                 health_severity_name(host->severity), "running",
	                 host->life == HEALTH_UNKNOWN ? json_null() : json_boolean(host->life == HEALTH_UP), "frontend",
	                 host->frontend[0] != '\0' ? host->frontend : NULL, "members", members, "mupdate",
	                 host->has_mupdate, "backups", host->has_backups, "addresses", addresses, "error",
	                 host->error[0] != '\0' ? host->error : NULL);
}

json_t *health_hosts_json(const struct health *h)
{
	json_t *hosts = json_array();

	HEALTH_EACH (host, h->hosts, h->host_count)
		(void)json_array_append_new(hosts, host_json(host));
	return hosts;
}
