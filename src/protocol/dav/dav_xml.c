/* dav_xml.c - the elements that all responses have. */
#include "dav_xml.h"

#include <string.h>

#include "dav_path.h"
#include "http_message.h"

#define DAV_DECLARATION "<?xml version=\"1.0\" encoding=\"utf-8\"?>\n"

const char *dav_prefix_of(const char *ns)
{
	static const char *const prefixes[][2] = {
		{ NS_DAV, "D" }, { NS_CALDAV, "C" }, { NS_CARDDAV, "A" }, { NS_SERVER, "CS" }, { NS_APPLE, "IC" },
	};

	for (size_t i = 0; i < sizeof(prefixes) / sizeof(prefixes[0]); i++) {
		if (strcmp(ns, prefixes[i][0]) == 0)
			return prefixes[i][1];
	}
	return NULL;
}

void dav_begin_document(struct buffer *to, const char *tag)
{
	buffer_add_str(to, DAV_DECLARATION "<");
	buffer_add_str(to, tag);
	buffer_add_str(to, " xmlns:D=\"" NS_DAV "\" xmlns:C=\"" NS_CALDAV "\" xmlns:A=\"" NS_CARDDAV
	                   "\" xmlns:CS=\"" NS_SERVER "\" xmlns:IC=\"" NS_APPLE "\">");
}

void dav_end_tag(struct buffer *to, const char *tag)
{
	buffer_add_str(to, "</");
	buffer_add_str(to, tag);
	buffer_add_u8(to, '>');
}

void dav_add_element(struct buffer *to, const char *tag, struct bytes text)
{
	buffer_addf(to, "<%s>", tag);
	xml_add_text(to, text);
	dav_end_tag(to, tag);
}

void dav_add_named(struct buffer *to, const char *ns, const char *name, struct bytes content)
{
	const char *prefix = dav_prefix_of(ns);

	if (prefix == NULL) {
		xml_add_node(to, ns, name, NULL, 0, content);
		return;
	}
	buffer_addf(to, "<%s:%s%s>", prefix, name, content.n == 0 ? "/" : "");
	buffer_add(to, content);
	if (content.n > 0)
		buffer_addf(to, "</%s:%s>", prefix, name);
}

void dav_add_href(struct buffer *to, struct bytes base, struct bytes name)
{
	buffer_add_str(to, "<D:href>");
	xml_add_text(to, base);
	dav_add_segment(to, name);
	buffer_add_str(to, "</D:href>");
}

void dav_add_status(struct buffer *to, unsigned status)
{
	buffer_add_str(to, "<D:status>HTTP/1.1 ");
	buffer_add_u64(to, status);
	buffer_add_u8(to, ' ');
	buffer_add_str(to, http_status_text(status));
	buffer_add_str(to, "</D:status>");
}

void dav_add_status_response(struct buffer *to, struct bytes base, struct bytes name, unsigned status)
{
	buffer_add_str(to, "<D:response>");
	dav_add_href(to, base, name);
	dav_add_status(to, status);
	buffer_add_str(to, "</D:response>");
}

void dav_add_truncation(struct buffer *to, struct bytes href)
{
	buffer_add_str(to, "<D:response>");
	dav_add_href(to, href, BYTES_NONE);
	dav_add_status(to, 507);
	buffer_add_str(to, "<D:error><D:number-of-matches-within-limits/></D:error></D:response>");
}

bool dav_is_property_name(const char *ns, const char *name)
{
	const struct bytes text = bytes_of(name);

	for (size_t i = 0; i < text.n; i++) {
		if (!ascii_is_alpha(text.p[i]) && text.p[i] != '_' &&
		    (i == 0 || strchr("0123456789-.", text.p[i]) == NULL))
			return false;
	}
	return text.n > 0 && strlen(ns) + text.n <= XML_MAX_NAME;
}

void dav_add_error(struct buffer *to, const char *condition, struct bytes text)
{
	dav_begin_document(to, "D:error");
	if (condition != NULL)
		buffer_add_str(to, condition);
	dav_add_element(to, "D:responsedescription", text);
	buffer_add_str(to, "</D:error>\n");
}

void dav_mark_refusal_final(struct buffer *error)
{
	const struct bytes text = buffer_bytes(error);
	const size_t end = bytes_search(text, BYTES_LIT("</D:error>"));

	if (end == text.n || bytes_search(text, BYTES_LIT("<D:need-privileges")) < text.n)
		return;
	error->n = end;
	buffer_add_str(error, "<D:need-privileges/></D:error>\n");
}

struct bytes dav_document_content(struct bytes document)
{
	const struct bytes root = bytes_from(document, strlen(DAV_DECLARATION));
	const struct bytes rest = bytes_from(root, bytes_find(root, '>') + 1);

	return bytes_sub(rest, 0, bytes_rfind(rest, '<'));
}
