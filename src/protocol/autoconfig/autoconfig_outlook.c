/* autoconfig_outlook.c - reads and answers Outlook's Autodiscover request. A document type declaration is refused, so
 * there are no entities to expand or fetch. */
#include "autoconfig.h"

#include <expat.h>
#include <stdlib.h>

#include "xml_text.h"

#define SCHEMAS "http://schemas.microsoft.com/exchange/autodiscover"
#define RESPONSE_START XML_DECLARATION "<Autodiscover xmlns=\"" SCHEMAS "/responseschema/2006\">\n"
#define NAMESPACE_SEPARATOR ' '

struct discovery {
	XML_Parser parser;
	struct buffer address, schema;
	struct buffer *open; /* receives the text of the current element; NULL: it is ignored */
	bool has_doctype;
};

static void open_element(void *arg, const char *name, const char **attributes)
{
	struct discovery *d = arg;
	const struct bytes full = bytes_of(name);
	const size_t separator = bytes_rfind(full, NAMESPACE_SEPARATOR);
	const struct bytes local = separator < full.n ? bytes_from(full, separator + 1) : full;

	(void)attributes;
	d->open = bytes_equal_nocase_str(local, "EMailAddress")               ? &d->address
	          : bytes_equal_nocase_str(local, "AcceptableResponseSchema") ? &d->schema
	                                                                      : NULL;
	if (d->open != NULL)
		buffer_clear(d->open);
}

static void close_element(void *arg, const char *name)
{
	struct discovery *d = arg;

	(void)name;
	d->open = NULL;
}

static void collect_text(void *arg, const char *text, int length)
{
	struct discovery *d = arg;

	if (d->open != NULL)
		buffer_add(d->open, bytes_make(text, (size_t)length));
}

static void refuse_doctype(void *arg, const char *name, const char *system_id, const char *public_id, int has_subset)
{
	struct discovery *d = arg;

	(void)name, (void)system_id, (void)public_id, (void)has_subset;
	d->has_doctype = true;
	(void)XML_StopParser(d->parser, XML_FALSE);
}

static bool parse_discovery(struct discovery *d, struct bytes body, struct fault *why)
{
	if (body.n > AUTODISCOVER_MAX_REQUEST)
		return fault_set(why, FAULT_LIMIT, "The request is larger than %d bytes.", AUTODISCOVER_MAX_REQUEST);
	XML_SetUserData(d->parser, d);
	XML_SetElementHandler(d->parser, open_element, close_element);
	XML_SetCharacterDataHandler(d->parser, collect_text);
	XML_SetStartDoctypeDeclHandler(d->parser, refuse_doctype);
	if (XML_Parse(d->parser, (const char *)body.p, (int)body.n, XML_TRUE) == XML_STATUS_OK)
		return true;
	if (d->has_doctype)
		return fault_set(why, FAULT_CLIENT, "The request must not have a DOCTYPE.");
	return fault_set(why, FAULT_CLIENT, "The request is not valid XML: %s.",
	                 XML_ErrorString(XML_GetErrorCode(d->parser)));
}

enum autodiscover_result autodiscover_read(struct bytes body, struct buffer *address, struct fault *why)
{
	struct discovery d = { .parser = XML_ParserCreateNS(NULL, NAMESPACE_SEPARATOR) };
	enum autodiscover_result result;
	struct bytes schema;

	if (d.parser == NULL)
		abort(); /* out of memory */
	result = parse_discovery(&d, body, why) ? AUTODISCOVER_OK : AUTODISCOVER_INVALID;
	schema = buffer_bytes(&d.schema);
	if (result == AUTODISCOVER_OK && schema.n > 0 &&
	    bytes_search_lower(schema, BYTES_LIT("/outlook/")) == schema.n) {
		result = AUTODISCOVER_OTHER_SCHEMA;
		(void)fault_set(why, FAULT_CLIENT, "This site offers IMAP and POP3, but not ActiveSync.");
	}
	buffer_add(address, bytes_trim(buffer_bytes(&d.address)));
	buffer_fini(&d.address);
	buffer_fini(&d.schema);
	XML_ParserFree(d.parser);
	return result;
}

/* Outlook takes one server of each type. The service with STARTTLS follows WITH_TLS in the enumeration. */
static void add_outlook_protocol(const struct public_site *site, enum public_service with_tls, const char *type,
                                 struct bytes login, struct buffer *to)
{
	static const char *const encryptions[] = {
		[PUBLIC_PLAIN] = "None", [PUBLIC_STARTTLS] = "TLS", [PUBLIC_TLS] = "SSL"
	};
	const enum public_service service = site->ports[with_tls] != 0 ? with_tls : with_tls + 1;
	const enum public_security security = public_site_security(site, service);

	if (site->ports[service] == 0)
		return;
	buffer_add_str(to, "      <Protocol>\n");
	xml_add_element(to, 4, "Type", bytes_of(type));
	xml_add_element(to, 4, "Server", public_site_host(site, service));
	xml_add_number(to, 4, "Port", site->ports[service]);
	xml_add_element(to, 4, "LoginName", login);
	xml_add_element(to, 4, "DomainRequired", BYTES_LIT("off"));
	xml_add_element(to, 4, "SPA", BYTES_LIT("off"));
	xml_add_element(to, 4, "SSL", bytes_of(security != PUBLIC_PLAIN ? "on" : "off"));
	xml_add_element(to, 4, "Encryption", bytes_of(encryptions[security]));
	xml_add_element(to, 4, "AuthRequired", BYTES_LIT("on"));
	buffer_add_str(to, "      </Protocol>\n");
}

void autodiscover_write(const struct public_site *site, const struct autoconfig_user *user, struct buffer *to)
{
	buffer_add_str(to, RESPONSE_START "  <Response xmlns=\"" SCHEMAS "/outlook/responseschema/2006a\">\n"
	                                  "    <Account>\n"
	                                  "      <AccountType>email</AccountType>\n"
	                                  "      <Action>settings</Action>\n");
	add_outlook_protocol(site, PUBLIC_IMAPS, "IMAP", user->login, to);
	add_outlook_protocol(site, PUBLIC_POP3S, "POP3", user->login, to);
	add_outlook_protocol(site, PUBLIC_SUBMISSIONS, "SMTP", user->login, to);
	buffer_add_str(to, "    </Account>\n  </Response>\n</Autodiscover>\n");
}

void autodiscover_write_error(enum autodiscover_result error, const char *message, struct buffer *to)
{
	buffer_add_str(to, RESPONSE_START "  <Response>\n    <Error Time=\"00:00:00\" Id=\"0\">\n");
	xml_add_number(to, 3, "ErrorCode", error);
	xml_add_element(to, 3, "Message", bytes_of(message));
	buffer_add_str(to, "      <DebugData/>\n    </Error>\n  </Response>\n</Autodiscover>\n");
}
