// A tool for valgrind that counts, for each cache line, which threads use it and how often it is written.
//
// vgdb gives it commands. `zero` begins to count. `dump` ends that, and prints each line that was written and that
// several threads used: their number, the writes, and the function that wrote last.

#include "pub_tool_basics.h"

#include "pub_tool_clreq.h"
#include "pub_tool_debuginfo.h"
#include "pub_tool_gdbserver.h"
#include "pub_tool_hashtable.h"
#include "pub_tool_libcbase.h"
#include "pub_tool_machine.h"
#include "pub_tool_mallocfree.h"
#include "pub_tool_threadstate.h"
#include "pub_tool_tooliface.h"

enum { LINE_BYTES = 64 };

// Begins as every node of a hash table must.
typedef struct Line {
    struct Line *next;
    UWord number;
    ULong threads; // a bit for each
    ULong writes;
    Addr writer;
} Line;

// None while nothing is counted.
static VgHashTable *lines;

// `writer` is the instruction, or 0 for a read.
static void count(Addr address, Addr writer) {
    if (!lines) return;
    Line *line = VG_(HT_lookup)(lines, address / LINE_BYTES);
    if (!line) {
        line = VG_(calloc)("line", 1, sizeof(Line));
        line->number = address / LINE_BYTES;
        VG_(HT_add_node)(lines, line);
    }
    line->threads |= 1ULL << (VG_(get_running_tid)() % 64);
    if (writer) {
        line->writes++;
        line->writer = writer;
    }
}

static void count_before(IRSB *block, IRExpr *address, Addr writer) {
    IRExpr **arguments = mkIRExprVec_2(address, mkIRExpr_HWord(writer));
    IRDirty *call = unsafeIRDirty_0_N(0, "count", VG_(fnptr_to_fnentry)(count), arguments);
    addStmtToIRSB(block, IRStmt_Dirty(call));
}

static IRSB *instrument(VgCallbackClosure *closure, IRSB *given, const VexGuestLayout *layout,
                        const VexGuestExtents *extents, const VexArchInfo *host, IRType guest_word, IRType host_word) {
    IRSB *block = deepCopyIRSBExceptStmts(given);
    Addr instruction = 0;
    for (Int i = 0; i < given->stmts_used; i++) {
        IRStmt *statement = given->stmts[i];
        if (statement->tag == Ist_IMark) {
            instruction = statement->Ist.IMark.addr;
        } else if (statement->tag == Ist_Store) {
            count_before(block, statement->Ist.Store.addr, instruction);
        } else if (statement->tag == Ist_CAS) { // every atomic operation
            count_before(block, statement->Ist.CAS.details->addr, instruction);
        } else if (statement->tag == Ist_WrTmp && statement->Ist.WrTmp.data->tag == Iex_Load) {
            count_before(block, statement->Ist.WrTmp.data->Iex.Load.addr, 0);
        }
        addStmtToIRSB(block, statement);
    }
    return block;
}

static void dump(void) {
    VG_(HT_ResetIter)(lines);
    for (Line *line; (line = VG_(HT_Next)(lines));) {
        Int threads = __builtin_popcountll(line->threads);
        if (threads < 2 || line->writes == 0) continue;
        const HChar *name;
        Bool named = VG_(get_fnname)(VG_(current_DiEpoch)(), line->writer, &name);
        VG_(gdb_printf)("%d %llu %s\n", threads, line->writes, named ? name : "?");
    }
}

static Bool obey(ThreadId thread, UWord *request, UWord *handled) {
    if (request[0] != VG_USERREQ__GDB_MONITOR_COMMAND) return False;
    const HChar *command = (const HChar *)request[1];
    if (!lines && VG_(strcmp)(command, "zero") == 0) {
        lines = VG_(HT_construct)("lines");
    } else if (lines && VG_(strcmp)(command, "dump") == 0) {
        dump();
        VG_(HT_destruct)(lines, VG_(free));
        lines = NULL;
    } else {
        return False;
    }
    *handled = True;
    return True;
}

static void started(void) {}

static void ended(Int status) {}

static void describe(void) {
    VG_(details_name)("lines");
    VG_(details_description)("cache lines that threads share");
    VG_(details_copyright_author)("Part of beegate.");
    VG_(details_bug_reports_to)("beegate's issues");
    VG_(basic_tool_funcs)(started, instrument, ended);
    VG_(needs_client_requests)(obey);
}

VG_DETERMINE_INTERFACE_VERSION(describe)
