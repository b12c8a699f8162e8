/* s3_xml.c - collects the few elements that the client needs, with expat. */
#include "s3_xml.h"

#include <expat.h>
#include <limits.h>
#include <string.h>
#include <time.h>

#define S3_XML_DEPTH_MAX 16

struct s3_reader {
	XML_Parser parser;
	struct arena *arena;
	struct s3_document document;
	struct s3_listed **list_end;
	unsigned depth;
	struct buffer text;               /* of the current element */
	struct bytes key, size, modified; /* of the current object */
};

static void reject_s3_document(const struct s3_reader *r)
{
	(void)XML_StopParser(r->parser, XML_FALSE);
}

static void on_s3_doctype(void *arg, const char *name, const char *system_id, const char *public_id, int has_subset)
{
	(void)name, (void)system_id, (void)public_id, (void)has_subset;
	reject_s3_document(arg);
}

static void on_s3_start(void *arg, const char *name, const char **attributes)
{
	struct s3_reader *r = arg;

	(void)attributes;
	buffer_clear(&r->text);
	if (++r->depth == 1)
		r->document.root = bytes_of(arena_printf(r->arena, "%s", name));
	else if (r->depth == 2)
		r->key = r->size = r->modified = BYTES_NONE;
	else if (r->depth > S3_XML_DEPTH_MAX)
		reject_s3_document(r);
}

static void on_s3_text(void *arg, const char *text, int size)
{
	struct s3_reader *r = arg;

	buffer_add(&r->text, bytes_make(text, (size_t)size));
}

static void add_listed_object(struct s3_reader *r)
{
	struct s3_listed *object = arena_alloc(r->arena, sizeof(*object));
	struct tm time = { 0 };
	uint64_t size;

	if (r->key.n == 0 || !bytes_to_u64(r->size, UINT64_MAX, &size) || r->modified.n == 0 ||
	    strptime((const char *)r->modified.p, "%Y-%m-%dT%H:%M:%S", &time) == NULL) {
		reject_s3_document(r);
		return;
	}
	*object = (struct s3_listed){ .info = { (const char *)r->key.p, size, timegm(&time) } };
	*r->list_end = object;
	r->list_end = &object->next;
}

static void on_s3_end(void *arg, const char *name)
{
	struct s3_reader *r = arg;
	const struct {
		unsigned depth;
		const char *name;
		struct bytes *value;
	} fields[] = {
		{ 2, "Code", &r->document.code },
		{ 2, "Message", &r->document.message },
		{ 2, "Region", &r->document.region },
		{ 2, "UploadId", &r->document.upload_id },
		{ 2, "NextContinuationToken", &r->document.next_token },
		{ 3, "Key", &r->key },
		{ 3, "Size", &r->size },
		{ 3, "LastModified", &r->modified },
	};
	const struct bytes text = buffer_bytes(&r->text);

	for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
		if (text.n > 0 && r->depth == fields[i].depth && strcmp(name, fields[i].name) == 0)
			*fields[i].value = bytes_of(arena_printf(r->arena, "%.*s", BYTES_FMT(text)));
	}
	if (r->depth == 2 && strcmp(name, "IsTruncated") == 0)
		r->document.is_truncated = !bytes_equal_nocase_str(bytes_trim(text), "false");
	if (r->depth == 2 && strcmp(name, "Contents") == 0)
		add_listed_object(r);
	r->depth--;
}

bool s3_xml_parse(struct arena *a, struct bytes text, struct s3_document *document_r)
{
	struct s3_reader r = { .parser = XML_ParserCreate(NULL), .arena = a };
	bool ok = false;

	r.list_end = &r.document.objects;
	text = bytes_trim(text); /* a busy server sends spaces first, to keep the connection open */
	if (r.parser != NULL && text.n > 0 && text.n <= INT_MAX) {
		XML_SetUserData(r.parser, &r);
		XML_SetStartDoctypeDeclHandler(r.parser, on_s3_doctype);
		XML_SetElementHandler(r.parser, on_s3_start, on_s3_end);
		XML_SetCharacterDataHandler(r.parser, on_s3_text);
		ok = XML_Parse(r.parser, (const char *)text.p, (int)text.n, XML_TRUE) == XML_STATUS_OK;
	}
	XML_ParserFree(r.parser);
	buffer_fini(&r.text);
	*document_r = ok ? r.document : (struct s3_document){ 0 };
	return ok;
}
