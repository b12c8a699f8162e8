/* s3_xml.h - the XML documents with which an S3 server responds. Pure. */
#ifndef ROOST_OBJECTS_S3_XML_H
#define ROOST_OBJECTS_S3_XML_H

#include "arena.h"
#include "object_store.h"

struct s3_listed {
	struct s3_listed *next;
	struct object_info info; /* the name is the key, as the server has encoded it */
};

/* A field that the document lacks is empty. */
struct s3_document {
	struct bytes root;                  /* the name of the outermost element */
	struct bytes code, message, region; /* of an error */
	struct bytes upload_id;
	struct bytes status;     /* of the bucket's versioning */
	struct bytes next_token; /* of a listing, like the next one */
	bool is_truncated;
	bool has_delete_marker; /* of a deletion */
	/* Those that are listed or deleted. Of a lifecycle, the prefixes under which all old versions expire. */
	struct s3_listed *objects;
};

/* The result lives in A. False, with an empty result: TEXT is malformed or has a DTD, or a listed object lacks its key,
 * size or time. */
bool s3_xml_parse(struct arena *a, struct bytes text, struct s3_document *document_r);
/* Whether objects in STORAGE_CLASS must be restored before they can be read. */
bool s3_xml_is_offline(struct bytes storage_class);

#endif
