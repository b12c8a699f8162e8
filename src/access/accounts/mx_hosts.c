/* mx_hosts.c - the records of the hosts that receive mail. A host without a record counts as having no certificate. */
#include "mx_hosts.h"

#include "clock.h"
#include "words.h"

/* Senders keep a policy for this long. */
#define POLICY_ENFORCED_S (7 * 86400)
#define POLICY_OTHER_S 86400

static struct mx_host mx_host_in(const json_t *record)
{
	return (struct mx_host){ json_get_text(record, "host"), json_get_text(record, "key_digest"),
		                 (int64_t)json_get_number(record, "trusted_until") };
}

struct mx_host mx_hosts_read(struct registry_txn *t, struct bytes frontend)
{
	return mx_host_in(registry_peek(t, MX_RECORDS, frontend));
}

void mx_hosts_write(struct registry_txn *t, struct bytes frontend, const struct mx_host *host)
{
	json_t *record;

	if (host->name[0] == '\0') {
		if (registry_get(t, MX_RECORDS, frontend) != NULL)
			registry_remove(t, MX_RECORDS, frontend);
		return;
	}
	record = registry_edit(t, MX_RECORDS, frontend);
	registry_set_text(record, "host", bytes_of(host->name));
	registry_set_text(record, "key_digest", bytes_of(host->key_digest));
	registry_set_number(record, "trusted_until", (uint64_t)host->trusted_until_s);
}

struct mx_search {
	struct bytes name;
	mx_host_fn *fn;
	void *arg;
};

static bool visit_mx_record(void *arg, struct bytes frontend, const json_t *record)
{
	const struct mx_search *s = arg;
	const struct mx_host host = mx_host_in(record);

	if (bytes_equal_nocase_str(s->name, host.name))
		s->fn(s->arg, &host);
	return true;
}

void mx_hosts_each(struct registry_txn *t, struct bytes name, mx_host_fn *fn, void *arg)
{
	registry_list(t, MX_RECORDS, BYTES_NONE, BYTES_NONE, visit_mx_record, &(struct mx_search){ name, fn, arg });
}

static void lower_to_trust(void *arg, const struct mx_host *host)
{
	int64_t *until_s = arg;

	if (host->trusted_until_s < *until_s)
		*until_s = host->trusted_until_s;
}

bool mx_hosts_is_trusted(struct registry_txn *t, struct bytes name)
{
	int64_t until_s = INT64_MAX;

	mx_hosts_each(t, name, lower_to_trust, &until_s);
	return until_s != INT64_MAX && until_s > clock_wall_s();
}

/* The public name is always listed, because it stays the MX of a site that has grown until the DNS is changed. */
const char *mx_hosts_policy(struct registry_txn *t, struct bytes setting, struct bytes hosts, struct bytes public_name,
                            struct bytes former_hosts, struct buffer *to)
{
	bool is_enforced = bytes_equal_str(setting, "auto") && hosts.n > 0;
	struct bytes host;
	const char *mode;

	for (struct bytes rest = hosts; words_next(&rest, &host);)
		is_enforced = is_enforced && mx_hosts_is_trusted(t, host);
	mode = is_enforced ? "enforce" : bytes_equal_str(setting, "none") ? "none" : "testing";
	buffer_addf(to, "version: STSv1\r\nmode: %s\r\n", mode);
	for (struct bytes rest = hosts; words_next(&rest, &host);)
		buffer_addf(to, "mx: %.*s\r\n", BYTES_FMT(host));
	if (!words_have(hosts, public_name))
		buffer_addf(to, "mx: %.*s\r\n", BYTES_FMT(public_name));
	for (struct bytes rest = former_hosts; words_next(&rest, &host);) {
		if (!words_have(hosts, host) && !bytes_equal_nocase(host, public_name))
			buffer_addf(to, "mx: %.*s\r\n", BYTES_FMT(host));
	}
	buffer_addf(to, "max_age: %d\r\n", is_enforced ? POLICY_ENFORCED_S : POLICY_OTHER_S);
	return mode;
}
