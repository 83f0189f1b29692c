# keel_embed(TARGET DIR OUTPUT): generates the file OUTPUT for TARGET to include. For every file below DIR it has the
# line {"path below DIR", "digest", {"bytes", size}},
if(NOT CMAKE_SCRIPT_MODE_FILE)
  function(keel_embed target dir output)
    set(dir "${CMAKE_CURRENT_SOURCE_DIR}/${dir}")
    set(output "${KEEL_GEN_DIR}/${output}")
    file(GLOB_RECURSE files CONFIGURE_DEPENDS "${dir}/*")
    # Stores the list of files, so that removing a file also regenerates the output.
    file(CONFIGURE OUTPUT "${output}.files" CONTENT "${files}")
    add_custom_command(
      OUTPUT "${output}"
      COMMAND ${CMAKE_COMMAND} "-DDIR=${dir}" "-DOUTPUT=${output}" -P "${CMAKE_CURRENT_FUNCTION_LIST_FILE}"
      DEPENDS ${files} "${output}.files" "${CMAKE_CURRENT_FUNCTION_LIST_FILE}"
      VERBATIM)
    keel_generates(${target} "${output}")
    target_include_directories(${target} SYSTEM PRIVATE "${KEEL_GEN_DIR}")
  endfunction()
  return()
endif()

file(GLOB_RECURSE names RELATIVE "${DIR}" "${DIR}/*")
set(table "")
foreach(name IN LISTS names)
  file(READ "${DIR}/${name}" hex HEX)
  file(SIZE "${DIR}/${name}" size)
  file(SHA256 "${DIR}/${name}" digest)
  string(SUBSTRING "${digest}" 0 24 digest)
  string(REGEX REPLACE "(..)" "\\\\x\\1" bytes "${hex}")
  string(APPEND table "{\"${name}\", \"${digest}\", {\"${bytes}\", ${size}}},\n")
endforeach()
file(WRITE "${OUTPUT}" "${table}")
