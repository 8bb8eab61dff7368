# The target armazem_assets: the pages in this folder, the documentation, and Swagger UI from npm, inside the binary
# (web/assets.h).
# Include it after the options are set; it uses ARMAZEM_SWAGGER_UI and PROJECT_VERSION, and armazem_flags if there is such
# a target. Nothing is fetched while configuring: `npm ci` is a build step that runs again only when package.json or
# the lock file changes.
set(assets_source "${CMAKE_CURRENT_LIST_DIR}")
set(assets_build "${CMAKE_BINARY_DIR}/web")
find_program(ARMAZEM_GZIP gzip REQUIRED)

# Each entry: path as served|file.
set(assets
  "/|${assets_source}/console/index.html"
  "/openapi.json|${assets_source}/openapi.json")
file(GLOB console CONFIGURE_DEPENDS RELATIVE "${assets_source}/console" "${assets_source}/console/*.*")
list(REMOVE_ITEM console index.html)
foreach(file IN LISTS console)
  list(APPEND assets "/ui/${file}|${assets_source}/console/${file}")
endforeach()

set(assets_installed)
if(ARMAZEM_SWAGGER_UI)
  find_program(ARMAZEM_NPM npm)
  if(NOT ARMAZEM_NPM)
    message(FATAL_ERROR "npm was not found; the build takes Swagger UI from it. Install npm (Debian: apt install npm), "
      "or build without Swagger UI: -DARMAZEM_SWAGGER_UI=OFF")
  endif()
  foreach(file IN ITEMS index.html swagger-initializer.js)
    list(APPEND assets "/swagger-ui/${file}|${assets_source}/swagger-ui/${file}")
  endforeach()
  # The licence files belong to what is passed on.
  foreach(file IN ITEMS swagger-ui.css index.css swagger-ui-bundle.js favicon-32x32.png
      swagger-ui-bundle.js.LICENSE.txt LICENSE NOTICE)
    set(installed "${assets_build}/npm/node_modules/swagger-ui-dist/${file}")
    list(APPEND assets "/swagger-ui/${file}|${installed}")
    list(APPEND assets_installed "${installed}")
  endforeach()
  set(marked "${assets_build}/npm/node_modules/marked/lib/marked.esm.js")
  add_custom_command(
    OUTPUT "${assets_build}/npm/installed" ${assets_installed} "${marked}"
    COMMAND "${CMAKE_COMMAND}" "-DNPM=${ARMAZEM_NPM}" "-DFROM=${assets_source}" "-DINTO=${assets_build}/npm"
      -P "${assets_source}/cmake/npm_ci.cmake"
    DEPENDS "${assets_source}/package.json" "${assets_source}/package-lock.json" "${assets_source}/cmake/npm_ci.cmake"
    COMMENT "Fetching Swagger UI from npm" VERBATIM)

  # The console links to the operations guide, and the guide to the other documents.
  find_program(ARMAZEM_NODE NAMES node nodejs REQUIRED)
  # The guide has no folders, so a page keeps its address when it moves to another one.
  set(folders understand use operate cluster reference internals)
  list(TRANSFORM folders REPLACE ".+" "${assets_source}/../docs/\\0/*.md" OUTPUT_VARIABLE patterns)
  file(GLOB documents CONFIGURE_DEPENDS "${assets_source}/../docs/*.md" ${patterns})
  set(pages)
  foreach(document IN LISTS documents)
    cmake_path(GET document STEM name)
    list(APPEND pages "${assets_build}/guide/${name}.html")
    list(APPEND assets "/ui/guide/${name}.html|${assets_build}/guide/${name}.html")
  endforeach()
  file(MAKE_DIRECTORY "${assets_build}/guide")
  add_custom_command(
    OUTPUT ${pages}
    COMMAND "${ARMAZEM_NODE}" "${assets_source}/cmake/guide.mjs" "${marked}" "${assets_build}/guide" ${documents}
    DEPENDS ${documents} "${marked}" "${assets_source}/cmake/guide.mjs"
    COMMENT "Rendering the documentation" VERBATIM)
else()
  list(APPEND assets "/swagger-ui/index.html|${assets_source}/swagger-ui/absent.html")
endif()

# The list is a file, so that the generator runs again when an entry comes or goes.
list(JOIN assets "\n" assets_list)
file(CONFIGURE OUTPUT "${assets_build}/assets.list" CONTENT "${assets_list}\n" @ONLY)
list(TRANSFORM assets REPLACE "^[^|]*\\|" "" OUTPUT_VARIABLE assets_files)
add_custom_command(
  OUTPUT "${assets_build}/embedded/assets_table.cc"
  COMMAND "${CMAKE_COMMAND}" "-DLIST=${assets_build}/assets.list" "-DINTO=${assets_build}/embedded"
    "-DVERSION=${PROJECT_VERSION}" "-DGZIP=${ARMAZEM_GZIP}" -P "${assets_source}/cmake/embed.cmake"
  DEPENDS "${assets_build}/assets.list" ${assets_files} "${assets_source}/cmake/embed.cmake"
  COMMENT "Embedding the web assets" VERBATIM)

add_library(armazem_assets OBJECT "${assets_source}/assets.cc" "${assets_build}/embedded/assets_table.cc")
target_include_directories(armazem_assets PUBLIC "${assets_source}/..")
target_compile_features(armazem_assets PUBLIC cxx_std_23)
# Link-time optimisation may part top-level assembly from the code that names its symbols.
set_target_properties(armazem_assets PROPERTIES INTERPROCEDURAL_OPTIMIZATION OFF)
target_compile_options(armazem_assets PRIVATE -fno-lto)
if(TARGET armazem_flags)
  target_link_libraries(armazem_assets PRIVATE armazem_flags)
endif()
