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
	struct buffer text; /* of the current element */
	struct s3_element {
		struct bytes key, size, modified, storage_class, delete_marker; /* of an object */
		struct bytes prefix, status;                                    /* of a lifecycle rule */
		bool expires_versions, has_exceptions;
	} element; /* the current child of the root */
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
		r->element = (struct s3_element){ 0 };
	else if (r->depth > S3_XML_DEPTH_MAX)
		reject_s3_document(r);
}

static void on_s3_text(void *arg, const char *text, int size)
{
	struct s3_reader *r = arg;

	buffer_add(&r->text, bytes_make(text, (size_t)size));
}

bool s3_xml_is_offline(struct bytes storage_class)
{
	return bytes_equal_str(storage_class, "GLACIER") || bytes_equal_str(storage_class, "DEEP_ARCHIVE");
}

static void add_s3_item(struct s3_reader *r, struct object_info info)
{
	struct s3_listed *item = arena_alloc(r->arena, sizeof(*item));

	*item = (struct s3_listed){ .info = info };
	*r->list_end = item;
	r->list_end = &item->next;
}

static void add_listed_object(struct s3_reader *r)
{
	const struct s3_element *e = &r->element;
	struct tm time = { 0 };
	uint64_t size;

	if (e->key.n == 0 || !bytes_to_u64(e->size, UINT64_MAX, &size) || e->modified.n == 0 ||
	    strptime((const char *)e->modified.p, "%Y-%m-%dT%H:%M:%S", &time) == NULL) {
		reject_s3_document(r);
		return;
	}
	add_s3_item(r, (struct object_info){ (const char *)e->key.p, size, timegm(&time),
	                                     s3_xml_is_offline(e->storage_class) });
}

/* A rule with a tag's key or with a limit does not cover all versions. */
static void end_lifecycle_element(struct s3_reader *r, const char *name)
{
	struct s3_element *e = &r->element;

	if (strcmp(name, "NoncurrentVersionExpiration") == 0)
		e->expires_versions = true;
	if (bytes_has_word(BYTES_LIT("Key ObjectSizeGreaterThan ObjectSizeLessThan NewerNoncurrentVersions"),
	                   bytes_of(name)) &&
	    r->text.n > 0 && !bytes_equal_str(buffer_bytes(&r->text), "0"))
		e->has_exceptions = true;
	if (r->depth == 2 && e->expires_versions && !e->has_exceptions && bytes_equal_str(e->status, "Enabled"))
		add_s3_item(r, (struct object_info){ .name = e->prefix.n > 0 ? (const char *)e->prefix.p : "" });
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
		{ 2, "Status", &r->document.status },
		{ 3, "Key", &r->element.key },
		{ 3, "Size", &r->element.size },
		{ 3, "LastModified", &r->element.modified },
		{ 3, "StorageClass", &r->element.storage_class },
		{ 3, "DeleteMarker", &r->element.delete_marker },
		{ 3, "Status", &r->element.status },
		{ 3, "Prefix", &r->element.prefix },
		{ 4, "Prefix", &r->element.prefix },
		{ 5, "Prefix", &r->element.prefix },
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
	if (r->depth == 2 && strcmp(name, "Deleted") == 0 && r->element.key.n > 0) {
		add_s3_item(r, (struct object_info){ .name = (const char *)r->element.key.p });
		r->document.has_delete_marker |= bytes_equal_str(r->element.delete_marker, "true");
	}
	if (bytes_equal_str(r->document.root, "LifecycleConfiguration"))
		end_lifecycle_element(r, name);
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
