/* host_records.c - each host's record in the registry, and the waits for other hosts that read these records. They are
 * not signed, so they decide only what is shown and waited for. */
#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>

#include "clock.h"
#include "program_clamav.h"
#include "rotation.h"
#include "settings_trial.h"
#include "site_hosts.h"

#define MAX_HOST_ADDRESSES 16
#define HOST_FETCH_S 20
#define WAITS_OF_A_HOST 3 /* for its turn, for a spare member, and for its daemons */

struct own_report {
	struct setup *setup;
	const json_t *host;
	const char *error;
	const char *exchange; /* its public key for a new key of the plan */
	bool is_retired;
};

static const char *host_id_text(char text_r[24], const json_t *host)
{
	(void)snprintf(text_r, 24, "%llu", (unsigned long long)json_get_number(host, "id"));
	return text_r;
}

static const char *routed_address(const struct ifaddrs *i, char text_r[INET6_ADDRSTRLEN])
{
	const void *any = i->ifa_addr;
	const struct sockaddr_in *v4 = any;
	const struct sockaddr_in6 *v6 = any;

	if (any == NULL || (i->ifa_flags & IFF_LOOPBACK) != 0)
		return NULL;
	if (i->ifa_addr->sa_family == AF_INET)
		return inet_ntop(AF_INET, &v4->sin_addr, text_r, INET6_ADDRSTRLEN);
	if (i->ifa_addr->sa_family == AF_INET6 && !IN6_IS_ADDR_LINKLOCAL(&v6->sin6_addr))
		return inet_ntop(AF_INET6, &v6->sin6_addr, text_r, INET6_ADDRSTRLEN);
	return NULL;
}

static json_t *own_addresses(struct setup *s)
{
	const struct bytes moving = json_get_bytes(plan_summary(s), "service_address");
	json_t *addresses = json_array();
	struct ifaddrs *all;

	if (getifaddrs(&all) != 0)
		return addresses;
	for (const struct ifaddrs *i = all; i != NULL && json_array_size(addresses) < MAX_HOST_ADDRESSES;
	     i = i->ifa_next) {
		char text[INET6_ADDRSTRLEN];

		if (routed_address(i, text) != NULL && !bytes_has_word(moving, bytes_of(text)))
			(void)json_array_append_new(addresses, json_string(text));
	}
	freeifaddrs(all);
	return addresses;
}

/* The record of a retired machine may belong to its successor by now. */
static bool write_own_report(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct own_report *r = arg;
	struct setup *s = r->setup;
	char id[24];
	const struct bytes name = bytes_of(host_id_text(id, r->host)), key = json_get_bytes(r->host, "key");
	const bool is_own = bytes_equal(json_get_bytes(registry_get(t, HOST_RECORDS, name), "key"), key);
	json_t *record;

	if (r->is_retired && !is_own)
		return true;
	record = registry_edit(t, HOST_RECORDS, name);
	if (!is_own) {
		(void)json_object_clear(record);
		registry_set_number(record, "joined", (uint64_t)clock_wall_s());
	}
	registry_set_text(record, "key", key);
	registry_set_number(record, "fetched", plan_serial(s));
	settings_describe_known_keys(s, record);
	clamav_describe_host(s, record);
	if (host_has_applied(s))
		registry_set_number(record, "serial", plan_serial(s));
	registry_set_text(record, "error", bytes_of(r->error));
	registry_set_text(record, "exchange", bytes_of(r->exchange));
	(void)json_object_set_new(record, "addresses", own_addresses(s));
	return true;
}

void host_report(struct setup *s, const char *error)
{
	struct own_report r = { .setup = s, .host = plan_own_host(s), .error = error, .exchange = plan_key_answer(s) };
	char *ascii = error != NULL ? arena_str(&s->arena, bytes_of(error)) : NULL;

	/* A message may have been cut within a character. */
	for (char *p = ascii; p != NULL && *p != '\0'; p++)
		*p = (uint8_t)*p < 0x80 ? *p : '?';
	r.error = ascii;
	if ((r.is_retired = r.host == NULL))
		r.host = host_summary_find(plan_summary(s), "retired", "key", host_own_key_digest(s));
	if (r.host != NULL)
		(void)plan_directory_run(s, write_own_report, &r, &(struct fault){ 0 });
}

struct reboot_notice {
	const json_t *host;
	uint64_t since;
	const char *proof;
};

static bool write_reboot_notice(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct reboot_notice *n = arg;
	char id[24];
	const struct bytes name = bytes_of(host_id_text(id, n->host));
	json_t *record;

	if (!bytes_equal(json_get_bytes(registry_get(t, HOST_RECORDS, name), "key"), json_get_bytes(n->host, "key")))
		return true;
	record = registry_edit(t, HOST_RECORDS, name);
	registry_set_number(record, "reboot", n->since);
	registry_set_text(record, "reboot_proof", bytes_of(n->proof));
	return true;
}

bool host_report_reboot(struct setup *s, uint64_t since, const char *proof, struct fault *why)
{
	return plan_directory_run(s, write_reboot_notice, &(struct reboot_notice){ plan_own_host(s), since, proof },
	                          why);
}

static bool copy_host_record(void *records, struct bytes name, const json_t *record)
{
	(void)json_object_setn_new(records, (const char *)name.p, name.n, json_deep_copy(record));
	return true;
}

static bool list_host_records(void *records, struct registry_txn *t, struct fault *why)
{
	registry_list(t, HOST_RECORDS, BYTES_NONE, BYTES_NONE, copy_host_record, records);
	return true;
}

json_t *host_records_read(struct setup *s)
{
	json_t *records = setup_keep_json(s, json_object());

	return plan_directory_run(s, list_host_records, records, &(struct fault){ 0 }) ? records : NULL;
}

json_t *host_record_of(const json_t *records, const json_t *host)
{
	char id[24];
	json_t *record = json_object_get(records, host_id_text(id, host));

	return bytes_equal(json_get_bytes(record, "key"), json_get_bytes(host, "key")) ? record : NULL;
}

/* A mupdate server may be restarting. */
static json_t *read_record_again(struct setup *s, const json_t *host)
{
	s->lacks_directory = false;
	return host_record_of(host_records_read(s), host);
}

/* A host in maintenance may be off, or may run no daemon that answers. */
void hosts_await_fetch(struct setup *s, const json_t *before)
{
	const json_t *records = host_records_read(s), *host;
	size_t i;

	json_array_foreach (json_object_get(before, "hosts"), i, host) {
		const json_t *record = host_record_of(records, host);
		uint64_t end;

		if (record == NULL || json_get_number(record, "fetched") >= plan_serial(s) ||
		    strcmp(json_get_text(host, "key"), host_own_key_digest(s)) == 0 ||
		    (!json_get_flag(host, "maintenance") && !host_answers(s, json_get_text(host, "name"))))
			continue;
		end = clock_mono_ms() + HOST_FETCH_S * 1000 / 2;
		while (json_get_number(read_record_again(s, host), "fetched") < plan_serial(s) &&
		       setup_pause_until(end))
			continue;
	}
}

static bool await_host_plan(struct setup *s, const json_t *host, const json_t *record, struct fault *why)
{
	const char *name = json_get_text(host, "name");
	const uint64_t began = clock_mono_ms();
	bool has_fetched = json_get_number(record, "fetched") >= plan_serial(s);

	if (!has_fetched && !host_answers(s, name)) {
		(void)printf("%s: does not answer, and applies the plan when it returns\n", name);
		return true;
	}
	for (; json_get_number(record, "serial") < plan_serial(s); record = read_record_again(s, host)) {
		const char *error = json_get_text(record, "error");

		has_fetched |= json_get_number(record, "fetched") >= plan_serial(s);
		if (has_fetched && error[0] != '\0')
			return fault_set(why, FAULT_OPERATOR,
			                 "%s cannot apply the plan. It keeps trying, or run `roost setup` there: %s",
			                 name, error);
		if (!setup_pause_until(began + 1000 * (has_fetched ? WAITS_OF_A_HOST * s->wait_s : HOST_FETCH_S)))
			return fault_set(why, FAULT_TRANSIENT, "%s has not applied the plan yet: %s", name,
			                 error[0] != '\0' ? error : "see `journalctl -u " HOST_SERVICE "` there");
	}
	(void)printf("%s: has applied the plan\n", name);
	return true;
}

bool hosts_await_plan(struct setup *s, struct fault *why)
{
	const json_t *records = host_records_read(s), *host;
	bool ok = true;
	size_t i;

	json_array_foreach (json_object_get(plan_summary(s), "hosts"), i, host) {
		const json_t *record = host_record_of(records, host);
		struct fault failure;

		if (host == plan_own_host(s) || record == NULL || json_get_number(record, "serial") >= plan_serial(s) ||
		    await_host_plan(s, host, record, &failure))
			continue;
		if (!ok)
			(void)printf("warning: %s\n", why->what);
		*why = failure;
		ok = false;
	}
	return ok;
}
