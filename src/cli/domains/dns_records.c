/* dns_records.c - the policies are mild, because other hosts may send mail for a domain too. */
#include "dns_records.h"

#include <string.h>

#define MAX_TXT_STRING 255

struct zone {
	struct arena arena;
	const struct public_site *site;
	const char *domain, *host; /* with a final dot */
	dns_record_fn *fn;
	void *arg;
};

/* PREFIX is empty, or ends with a dot. */
static void add_record(struct zone *z, const char *prefix, const char *type, const char *value, const char *purpose)
{
	z->fn(z->arg, &(struct dns_record){ arena_printf(&z->arena, "%s%s", prefix, z->domain), type, value, purpose });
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
		                    .purpose = purposes[key->state] };
}

static void add_mail_records(struct zone *z, struct bytes dkim)
{
	const struct bytes sender = public_site_host(z->site, PUBLIC_SUBMISSION);
	const char *spf = bytes_equal_nocase(sender, z->site->name)
	                          ? "v=spf1 mx ~all"
	                          : arena_printf(&z->arena, "v=spf1 mx a:%.*s ~all", BYTES_FMT(sender));
	const char *dmarc = arena_printf(&z->arena, "v=DMARC1; p=none; rua=mailto:postmaster@%.*s",
	                                 (int)strlen(z->domain) - 1, z->domain);

	add_record(z, "", "MX", arena_printf(&z->arena, "10 %s", z->host), "The host that receives mail");
	add_record(z, "", "TXT", spf, "SPF: the hosts that may send mail");
	if (dkim.n > 0)
		add_record(z, "roost._domainkey.", "TXT", arena_str(&z->arena, dkim), "DKIM: the key that signs mail");
	add_record(z, "_dmarc.", "TXT", dmarc, "DMARC: the policy for mail that fails both checks");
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
			add_record(z, arena_printf(&z->arena, "_%s._tcp.", public_service_name(s)), "SRV",
			           arena_printf(&z->arena, "%u 1 %u %.*s.", priorities[s], z->site->ports[s],
			                        BYTES_FMT(public_site_host(z->site, s))),
			           "The servers for mail clients");
	}
	if (z->site->ports[PUBLIC_HTTPS] != 0)
		add_record(z, "_jmap._tcp.", "SRV",
		           arena_printf(&z->arena, "0 1 %u %s", z->site->ports[PUBLIC_HTTPS], z->host),
		           "The servers for mail clients");
}

/* RFC 6764. */
static void add_dav_records(struct zone *z, const char *prefix)
{
	const char *purpose = "The server for calendars and contacts";

	if (z->site->ports[PUBLIC_HTTPS] == 0)
		return;
	add_record(z, prefix, "SRV", arena_printf(&z->arena, "0 1 %u %s", z->site->ports[PUBLIC_HTTPS], z->host),
	           purpose);
	add_record(z, prefix, "TXT", "path=" PUBLIC_DAV_PATH, purpose);
}

static void add_alias_record(struct zone *z, const char *prefix, const char *purpose)
{
	if (!bytes_equal_nocase_str(bytes_of(z->host), arena_printf(&z->arena, "%s%s", prefix, z->domain)))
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
		add_record(z, "_autodiscover._tcp.", "SRV", arena_printf(&z->arena, "0 1 %u %s", https, z->host),
		           "Automatic set-up of Outlook");
}

void dns_records_list(const struct public_site *site, struct bytes domain, struct bytes dkim, dns_record_fn *fn,
                      void *arg)
{
	struct zone z = { .site = site, .fn = fn, .arg = arg };

	z.domain = arena_printf(&z.arena, "%.*s.", BYTES_FMT(domain));
	z.host = arena_printf(&z.arena, "%.*s.", BYTES_FMT(site->name));
	add_mail_records(&z, dkim);
	add_service_records(&z);
	if (site->has_caldav)
		add_dav_records(&z, "_caldavs._tcp.");
	if (site->has_carddav)
		add_dav_records(&z, "_carddavs._tcp.");
	add_autoconfig_records(&z);
	arena_fini(&z.arena);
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
