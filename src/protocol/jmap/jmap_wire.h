/* jmap_wire.h - the methods and arguments that JMAP's calls (call_wire.h) have only between daemons. Pure. */
#ifndef ROOST_PROTOCOL_JMAP_WIRE_H
#define ROOST_PROTOCOL_JMAP_WIRE_H

/* Methods between daemons. Clients cannot call them.
 *
 *   upload     arguments { type }, and data. The response is { blobId, type, size }
 *   download   arguments { blobId, offset, length }. The response is { size, offset }, and data from that offset; or
 *              the error "notFound". Without `length` the data is the complete blob. A master may always send
 *              that, and earlier releases do, without `offset`
 *   import     as Email/import for at most one email, whose message is the data instead of a blob
 *   states     arguments { types: [NAME] or null }. The response is { NAME: state } */
#define JMAP_UPLOAD "Roost/upload"
#define JMAP_DOWNLOAD "Roost/download"
#define JMAP_IMPORT "Roost/import"
#define JMAP_STATES "Roost/states"

#define JMAP_DOWNLOAD_PIECE (1u << 20) /* the largest `length` that a frontend asks for */

/* This letter and the id of a ContactCard are the blob id of its vCard. A ContactCard/set with such data creates a
 * copy.
 */
#define JMAP_BLOB_OF_CARD 'C'

/* An argument that the frontend adds to the methods of Principal: { PRINCIPAL-ID: { ACCOUNT-ID: Account } }. */
#define JMAP_OWNED_ACCOUNTS "roost:accounts"

#endif
