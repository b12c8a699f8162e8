/* dns_records.c - SPF ends with a soft failure, so that receivers still look at the signature of forwarded mail. */
#include "dns_records.h"

#include <openssl/sha.h>
#include <string.h>

#include "ip_address.h"
#include "words.h"

#define MAX_TXT_STRING 255

struct zone {
	struct arena *arena;
	const struct public_site *site;
	const char *domain, *host; /* with a final dot */
	dns_record_fn *fn;
	void *arg;
};

/* PREFIX is empty, or ends with a dot. */
static void add_record(struct zone *z, const char *prefix, const char *type, const char *value, const char *purpose)
{
	z->fn(z->arg, &(struct dns_record){ .name = arena_printf(z->arena, "%s%s", prefix, z->domain),
	                                    .type = type,
	                                    .value = value,
	                                    .purpose = purpose });
}

struct dns_record dns_record_of_key(struct arena *a, struct bytes domain, const struct dkim_key *key)
{
	static const char *const purposes[] = {
		[DKIM_ACTIVE] = "DKIM: the key that signs mail",
		[DKIM_WAITING] = "DKIM: the next key, which waits for `roost dkim activate`",
		[DKIM_RETIRED] = "DKIM: a retired key, for mail in transit",
	};

	return (struct dns_record){ .name = arena_printf(a, "%s._domainkey.%.*s.", key->selector, BYTES_FMT(domain)),
		                    .type = "TXT",
		                    .value = arena_printf(a, "v=DKIM1; k=rsa; p=%s", key->public_key),
		                    .purpose = purposes[key->state],
		                    .is_optional = key->state == DKIM_RETIRED };
}

struct dns_record dns_record_of_mx(struct arena *a, const struct mx_host *host)
{
	return (struct dns_record){
		.name = arena_printf(a, "_25._tcp.%s.", host->name),
		.type = "TLSA",
		.value = arena_printf(a, "3 1 1 %s", host->key_digest),
		.purpose =
			host->trusted_until_s > 0
				? "DANE: publish it only with DNSSEC, and if renewals keep the key (certbot --reuse-key)"
				: "DANE: do not publish it yet, because a public certificate will change the key",
		.is_optional = true,
	};
}

static struct bytes mx_hosts_of(const struct public_site *site)
{
	return site->mx_hosts.n > 0 ? site->mx_hosts : site->name;
}

/* MECHANISMS stand for HOSTS. */
static void add_spf_record(struct zone *z, const char *name, const char *mechanisms, const char *hosts,
                           const char *purpose)
{
	struct bytes include;

	for (struct bytes rest = z->site->spf_includes; words_next(&rest, &include);)
		mechanisms = arena_printf(z->arena, "%s include:%.*s", mechanisms, BYTES_FMT(include));
	z->fn(z->arg, &(struct dns_record){ .name = name,
	                                    .type = "TXT",
	                                    .value = arena_printf(z->arena, "v=spf1 %s ~all", mechanisms),
	                                    .purpose = purpose,
	                                    .hosts = hosts });
}

struct bytes dns_service_addresses(const struct public_site *site)
{
	struct bytes private = BYTES_LIT("10.0.0.0/8 100.64.0.0/10 172.16.0.0/12 192.168.0.0/16 fc00::/7"), word;
	struct ip_network network;
	struct ip_address address;

	while (words_next(&private, &word) && ip_network_parse(word, &network)) {
		for (struct bytes rest = site->service_address; words_next(&rest, &word);) {
			if (!ip_address_parse(word, &address) || ip_network_has(&network, &address))
				return BYTES_NONE;
		}
	}
	return site->service_address;
}

static bool is_in_zone(const struct zone *z, const char *name)
{
	return bytes_ends(bytes_of(arena_printf(z->arena, ".%s", name)),
	                  bytes_of(arena_printf(z->arena, ".%s", z->domain)));
}

static void add_address_records(struct zone *z)
{
	struct bytes rest = dns_service_addresses(z->site), address;

	while (is_in_zone(z, z->host) && words_next(&rest, &address))
		z->fn(z->arg, &(struct dns_record){ .name = z->host,
		                                    .type = bytes_find(address, ':') < address.n ? "AAAA" : "A",
		                                    .value = arena_str(z->arena, address),
		                                    .purpose = "The service address, which moves between the hosts" });
}

static void add_host_records(struct zone *z)
{
	const struct bytes sender = z->site->submission_server;
	const char *hosts = arena_str(z->arena, mx_hosts_of(z->site)), *spf = "SPF: the hosts that may send mail";
	struct bytes host;

	for (struct bytes rest = bytes_of(hosts); words_next(&rest, &host);)
		z->fn(z->arg,
		      &(struct dns_record){ .name = z->domain,
		                            .type = "MX",
		                            .value = arena_printf(z->arena, "10 %.*s.", BYTES_FMT(host)),
		                            .purpose = strchr(hosts, ' ') != NULL ? "The hosts that receive mail"
		                                                                  : "The host that receives mail",
		                            .hosts = hosts });
	if (sender.n == 0 || words_have(bytes_of(hosts), sender))
		add_spf_record(z, z->domain, "mx", hosts, spf);
	else
		add_spf_record(z, z->domain, arena_printf(z->arena, "mx a:%.*s", BYTES_FMT(sender)),
		               arena_printf(z->arena, "%s %.*s", hosts, BYTES_FMT(sender)), spf);
	for (struct bytes rest = z->site->mx_hosts; words_next(&rest, &host);) {
		const char *name = arena_printf(z->arena, "%.*s.", BYTES_FMT(host));

		if (bytes_ends(bytes_of(name), bytes_of(arena_printf(z->arena, ".%s", z->domain))))
			add_spf_record(z, name, "a", arena_str(z->arena, host),
			               "SPF for bounces, which have no sender");
	}
}

/* OpenDKIM leaves some of the site's mail unsigned, so DMARC enforces only with the domain's own key. */
static void add_signing_records(struct zone *z, const struct dns_domain *d)
{
	if (d->shared_key.n > 0)
		add_record(z, "roost._domainkey.", "TXT", arena_str(z->arena, d->shared_key),
		           "DKIM: the key that signs mail");
	for (size_t i = 0; i < d->keys.count; i++) {
		const struct dns_record record = dns_record_of_key(z->arena, d->name, &d->keys.at[i]);

		z->fn(z->arg, &record);
	}
	add_record(
		z, "_dmarc.", "TXT",
		arena_printf(z->arena, "v=DMARC1; p=%s; rua=mailto:postmaster@%.*s",
	                     dkim_keys_find(&d->keys, DKIM_ACTIVE) != NULL ? "quarantine" : "none", BYTES_FMT(d->name)),
		"DMARC: the policy for mail that fails both checks. The postmaster gets reports, which dmarc-cat reads");
}

/* RFC 6186, RFC 8314, RFC 5804 and RFC 8620. A lower priority is preferred. */
static void add_service_records(struct zone *z)
{
	static const unsigned priorities[] = {
		[PUBLIC_IMAPS] = 0,       [PUBLIC_IMAP] = 10,       [PUBLIC_POP3S] = 20, [PUBLIC_POP3] = 30,
		[PUBLIC_SUBMISSIONS] = 0, [PUBLIC_SUBMISSION] = 10, [PUBLIC_SIEVE] = 0,
	};

	for (enum public_service s = 0; s <= PUBLIC_SIEVE; s++) {
		if (z->site->ports[s] != 0)
			add_record(z, arena_printf(z->arena, "_%s._tcp.", public_service_name(s)), "SRV",
			           arena_printf(z->arena, "%u 1 %u %.*s.", priorities[s], z->site->ports[s],
			                        BYTES_FMT(public_site_host(z->site, s))),
			           "The servers for mail clients");
	}
	if (z->site->ports[PUBLIC_HTTPS] != 0)
		add_record(z, "_jmap._tcp.", "SRV",
		           arena_printf(z->arena, "0 1 %u %s", z->site->ports[PUBLIC_HTTPS], z->host),
		           "The servers for mail clients");
}

/* RFC 6764. */
static void add_dav_records(struct zone *z, const char *prefix)
{
	const char *purpose = "The server for calendars and contacts";

	if (z->site->ports[PUBLIC_HTTPS] == 0)
		return;
	add_record(z, prefix, "SRV", arena_printf(z->arena, "0 1 %u %s", z->site->ports[PUBLIC_HTTPS], z->host),
	           purpose);
	add_record(z, prefix, "TXT", "path=" PUBLIC_DAV_PATH, purpose);
}

static void add_alias_record(struct zone *z, const char *prefix, const char *purpose)
{
	if (!bytes_equal_nocase_str(bytes_of(z->host), arena_printf(z->arena, "%s%s", prefix, z->domain)))
		add_record(z, prefix, "CNAME", z->host, purpose);
}

/* Outlook accepts settings only by HTTPS. */
static void add_autoconfig_records(struct zone *z)
{
	const unsigned https = z->site->ports[PUBLIC_HTTPS];

	if (https == 0 && z->site->ports[PUBLIC_HTTP] == 0)
		return;
	add_alias_record(z, "autoconfig.", "Automatic set-up of Thunderbird");
	add_alias_record(z, "autodiscover.", "Automatic set-up of Outlook");
	if (https != 0)
		add_record(z, "_autodiscover._tcp.", "SRV", arena_printf(z->arena, "0 1 %u %s", https, z->host),
		           "Automatic set-up of Outlook");
}

/* RFC 8461 and RFC 8460. Senders fetch the policy again when its id changes. */
static void add_policy_records(struct zone *z, const struct dns_domain *d)
{
	const char *purpose = "MTA-STS: the policy for TLS from other servers, and the address for their reports";
	uint8_t digest[SHA256_DIGEST_LENGTH] = { 0 };
	const char *value = "v=STSv1; id=";

	if (d->policy.n == 0 || (z->site->ports[PUBLIC_HTTPS] == 0 && z->site->ports[PUBLIC_HTTP] == 0))
		return;
	(void)SHA256(d->policy.p, d->policy.n, digest);
	for (size_t i = 0; i < 8; i++)
		value = arena_printf(z->arena, "%s%02x", value, digest[i]);
	add_alias_record(z, "mta-sts.", purpose);
	add_record(z, "_mta-sts.", "TXT", value, purpose);
	add_record(z, "_smtp._tls.", "TXT",
	           arena_printf(z->arena, "v=TLSRPTv1; rua=mailto:postmaster@%.*s", BYTES_FMT(d->name)), purpose);
}

void dns_records_list(struct arena *a, const struct dns_domain *d, dns_record_fn *fn, void *arg)
{
	struct zone z = { .arena = a, .site = &d->site, .fn = fn, .arg = arg };

	z.domain = arena_printf(a, "%.*s.", BYTES_FMT(d->name));
	z.host = arena_printf(a, "%.*s.", BYTES_FMT(d->site.name));
	add_address_records(&z);
	add_host_records(&z);
	add_signing_records(&z, d);
	add_policy_records(&z, d);
	add_service_records(&z);
	if (d->site.has_caldav)
		add_dav_records(&z, "_caldavs._tcp.");
	if (d->site.has_carddav)
		add_dav_records(&z, "_carddavs._tcp.");
	add_autoconfig_records(&z);
}

void dns_record_write_value(const struct dns_record *record, struct buffer *to)
{
	const struct bytes value = bytes_of(record->value);

	if (strcmp(record->type, "TXT") != 0) {
		buffer_add(to, value);
		return;
	}
	buffer_add_u8(to, '"');
	for (size_t i = 0; i < value.n; i++) {
		if (i > 0 && i % MAX_TXT_STRING == 0)
			buffer_add_str(to, "\" \"");
		if (value.p[i] < ' ' || value.p[i] > '~' || value.p[i] == '"' || value.p[i] == '\\')
			buffer_addf(to, "\\%03u", value.p[i]);
		else
			buffer_add_u8(to, value.p[i]);
	}
	buffer_add_u8(to, '"');
}
