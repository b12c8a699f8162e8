/* autoconfig_thunderbird.c - the format of Thunderbird, which K-9 Mail, Evolution and others read too. The client
 * fills in the placeholders, and prefers the first server that it can use. */
#include "autoconfig.h"

#include "xml_text.h"

static struct bytes login_placeholder(const struct public_site *site)
{
	return bytes_of(site->logins_have_domains ? "%EMAILADDRESS%" : "%EMAILLOCALPART%");
}

static void add_thunderbird_server(const struct public_site *site, enum public_service service, const char *element,
                                   const char *type, struct buffer *to)
{
	static const char *const socket_types[] = {
		[PUBLIC_PLAIN] = "plain", [PUBLIC_STARTTLS] = "STARTTLS", [PUBLIC_TLS] = "SSL"
	};

	if (site->ports[service] == 0)
		return;
	buffer_addf(to, "    <%s type=\"%s\">\n", element, type);
	xml_add_element(to, 3, "hostname", public_site_host(site, service));
	xml_add_number(to, 3, "port", site->ports[service]);
	xml_add_element(to, 3, "socketType", bytes_of(socket_types[public_site_security(site, service)]));
	xml_add_element(to, 3, "authentication", BYTES_LIT("password-cleartext"));
	xml_add_element(to, 3, "username", login_placeholder(site));
	buffer_addf(to, "    </%s>\n", element);
}

static void add_thunderbird_dav(const struct public_site *site, const char *element, const char *type,
                                struct buffer *to)
{
	struct buffer url = { 0 };

	public_site_add_origin(site, &url);
	buffer_add_str(&url, PUBLIC_DAV_PATH);
	buffer_addf(to, "  <%s type=\"%s\">\n", element, type);
	xml_add_element(to, 2, "username", login_placeholder(site));
	xml_add_element(to, 2, "authentication", BYTES_LIT("http-basic"));
	xml_add_element(to, 2, "serverURL", buffer_bytes(&url));
	buffer_addf(to, "  </%s>\n", element);
	buffer_fini(&url);
}

void autoconfig_write_thunderbird(const struct public_site *site, struct bytes domain, struct buffer *to)
{
	const struct bytes title = domain.n > 0 ? domain : site->name;

	buffer_add_str(to, XML_DECLARATION "<clientConfig version=\"1.1\">\n  <emailProvider id=\"");
	xml_add_single_line(to, title);
	buffer_add_str(to, "\">\n");
	xml_add_element(to, 2, "domain", domain.n > 0 ? domain : BYTES_LIT("%EMAILDOMAIN%"));
	xml_add_element(to, 2, "displayName", title);
	xml_add_element(to, 2, "displayShortName", title);
	add_thunderbird_server(site, PUBLIC_IMAPS, "incomingServer", "imap", to);
	add_thunderbird_server(site, PUBLIC_IMAP, "incomingServer", "imap", to);
	add_thunderbird_server(site, PUBLIC_POP3S, "incomingServer", "pop3", to);
	add_thunderbird_server(site, PUBLIC_POP3, "incomingServer", "pop3", to);
	add_thunderbird_server(site, PUBLIC_SUBMISSIONS, "outgoingServer", "smtp", to);
	add_thunderbird_server(site, PUBLIC_SUBMISSION, "outgoingServer", "smtp", to);
	buffer_add_str(to, "  </emailProvider>\n");
	if (site->has_carddav && site->ports[PUBLIC_HTTPS] != 0)
		add_thunderbird_dav(site, "addressBook", "carddav", to);
	if (site->has_caldav && site->ports[PUBLIC_HTTPS] != 0)
		add_thunderbird_dav(site, "calendar", "caldav", to);
	buffer_add_str(to, "</clientConfig>\n");
}
