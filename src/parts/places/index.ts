/**
 * places: which databases and slots a command touches. A proxy routes by them, and a data node judges by the same rules
 * what the clients at its direct port use together.
 */
export { blockTimeoutAt, patternsStayIn, targetDatabaseOf } from './argument-checks';
export { ALL_SLOTS, ANY_SLOT, describePlaces, isAboutDatabase, keptPlace, placesOf, type Place } from './places';
export { callerLineOf, NON_LOCAL_KEY, placeOfCaller, type ScriptPlace } from './script-place';
export { kindOf } from './step-kinds';
