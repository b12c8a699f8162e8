/* autoconfig_apple.c - a property list with payloads for mail, calendars and contacts. It has no password, so the
 * device asks for one. Its identifiers depend only on the address, so that a newer profile replaces an older one. */
#include "autoconfig.h"

#include <openssl/sha.h>
#include <stdio.h>

#include "xml_text.h"

#define UUID_TEXT_SIZE 37

static void add_plist_string(struct buffer *to, int depth, const char *key, struct bytes value)
{
	xml_add_element(to, depth, "key", bytes_of(key));
	xml_add_element(to, depth, "string", value);
}

/* A UUID of version 8 (RFC 9562), from a hash of TYPE and ADDRESS in lower case. */
static void derive_uuid(const char *type, struct bytes address, char text_r[UUID_TEXT_SIZE])
{
	struct buffer name = { 0 };
	uint8_t hash[SHA256_DIGEST_LENGTH];

	buffer_addf(&name, "roost %s %.*s", type, BYTES_FMT(address));
	bytes_lower(name.p, buffer_bytes(&name));
	(void)SHA256(name.p, name.n, hash);
	buffer_fini(&name);
	hash[6] = (hash[6] & 0x0f) | 0x80;
	hash[8] = (hash[8] & 0x3f) | 0x80;
	for (size_t i = 0; i < 16; i++) {
		if (i == 4 || i == 6 || i == 8 || i == 10)
			*text_r++ = '-';
		text_r += snprintf(text_r, 3, "%02X", hash[i]);
	}
}

static void add_payload_keys(struct buffer *to, int depth, const char *type, struct bytes address)
{
	char uuid[UUID_TEXT_SIZE], identifier[UUID_TEXT_SIZE + 16];

	derive_uuid(type, address, uuid);
	(void)snprintf(identifier, sizeof(identifier), "roost.mail.%s", uuid);
	add_plist_string(to, depth, "PayloadType", bytes_of(type));
	add_plist_string(to, depth, "PayloadIdentifier", bytes_of(identifier));
	add_plist_string(to, depth, "PayloadUUID", bytes_of(uuid));
	add_plist_string(to, depth, "PayloadDisplayName", address);
	xml_add_element(to, depth, "key", BYTES_LIT("PayloadVersion"));
	xml_add_number(to, depth, "integer", 1);
}

/* DIRECTION is "Incoming" or "Outgoing". Apple's "SSL" includes STARTTLS. */
static void add_apple_server(struct buffer *to, const char *direction, const struct public_site *site,
                             enum public_service service, struct bytes login)
{
	buffer_addf(to, "      <key>%sMailServerHostName</key>\n", direction);
	xml_add_element(to, 3, "string", public_site_host(site, service));
	buffer_addf(to, "      <key>%sMailServerPortNumber</key>\n", direction);
	xml_add_number(to, 3, "integer", site->ports[service]);
	buffer_addf(to, "      <key>%sMailServerUseSSL</key>\n      <%s/>\n", direction,
	            public_site_security(site, service) != PUBLIC_PLAIN ? "true" : "false");
	buffer_addf(to, "      <key>%sMailServerAuthentication</key>\n", direction);
	xml_add_element(to, 3, "string", BYTES_LIT("EmailAuthPassword"));
	buffer_addf(to, "      <key>%sMailServerUsername</key>\n", direction);
	xml_add_element(to, 3, "string", login);
}

/* PROTOCOL is "CalDAV" or "CardDAV". */
static void add_apple_dav(struct buffer *to, const char *type, const char *protocol, const struct public_site *site,
                          const struct autoconfig_user *user)
{
	buffer_add_str(to, "    <dict>\n");
	add_payload_keys(to, 3, type, user->address);
	buffer_addf(to, "      <key>%sAccountDescription</key>\n", protocol);
	xml_add_element(to, 3, "string", user->address);
	buffer_addf(to, "      <key>%sHostName</key>\n", protocol);
	xml_add_element(to, 3, "string", site->name);
	buffer_addf(to, "      <key>%sPort</key>\n", protocol);
	xml_add_number(to, 3, "integer", site->ports[PUBLIC_HTTPS]);
	buffer_addf(to, "      <key>%sUseSSL</key>\n      <true/>\n      <key>%sUsername</key>\n", protocol, protocol);
	xml_add_element(to, 3, "string", user->login);
	buffer_add_str(to, "    </dict>\n");
}

/* Returns LAST if the site offers none. */
static enum public_service first_offered(const struct public_site *site, enum public_service first,
                                         enum public_service last)
{
	while (first < last && site->ports[first] == 0)
		first++;
	return first;
}

bool autoconfig_write_apple(const struct public_site *site, const struct autoconfig_user *user, struct buffer *to)
{
	const enum public_service incoming = first_offered(site, PUBLIC_IMAPS, PUBLIC_POP3),
				  outgoing = first_offered(site, PUBLIC_SUBMISSIONS, PUBLIC_SUBMISSION);

	if (site->ports[incoming] == 0 || site->ports[outgoing] == 0)
		return false;
	buffer_add_str(to, XML_DECLARATION "<!DOCTYPE plist PUBLIC \"-//Apple//DTD PLIST 1.0//EN\" "
	                                   "\"http://www.apple.com/DTDs/PropertyList-1.0.dtd\">\n"
	                                   "<plist version=\"1.0\">\n<dict>\n");
	add_payload_keys(to, 1, "Configuration", user->address);
	add_plist_string(to, 1, "PayloadOrganization", user->domain);
	buffer_add_str(to, "  <key>PayloadContent</key>\n  <array>\n    <dict>\n");
	add_payload_keys(to, 3, "com.apple.mail.managed", user->address);
	add_plist_string(to, 3, "EmailAccountDescription", user->address);
	add_plist_string(to, 3, "EmailAccountType",
	                 bytes_of(incoming <= PUBLIC_IMAP ? "EmailTypeIMAP" : "EmailTypePOP"));
	add_plist_string(to, 3, "EmailAddress", user->address);
	add_apple_server(to, "Incoming", site, incoming, user->login);
	add_apple_server(to, "Outgoing", site, outgoing, user->login);
	buffer_add_str(to, "      <key>OutgoingPasswordSameAsIncomingPassword</key>\n      <true/>\n    </dict>\n");
	if (site->has_caldav && site->ports[PUBLIC_HTTPS] != 0)
		add_apple_dav(to, "com.apple.caldav.account", "CalDAV", site, user);
	if (site->has_carddav && site->ports[PUBLIC_HTTPS] != 0)
		add_apple_dav(to, "com.apple.carddav.account", "CardDAV", site, user);
	buffer_add_str(to, "  </array>\n</dict>\n</plist>\n");
	return true;
}
