# What `cmake --install` installs, and the Debian package, which `cpack` builds in the build folder.
include(GNUInstallDirs)
set(CMAKE_SKIP_INSTALL_ALL_DEPENDENCY ON)  # else it would build the tests first
set(package "${CMAKE_SOURCE_DIR}/deploy/package")
set(made "${CMAKE_BINARY_DIR}/install")
file(MAKE_DIRECTORY "${made}")

# install_output(FILE DESTINATION COMMAND): a file that a command prints.
function(install_output file destination command)
  install(CODE "execute_process(COMMAND ${command} OUTPUT_FILE \"${made}/${file}\" COMMAND_ERROR_IS_FATAL ANY)")
  install(FILES "${made}/${file}" DESTINATION "${destination}")
endfunction()

# The image has only this component.
install(TARGETS armazem armazem-bench COMPONENT programs)
install(FILES ${cxx_libraries} DESTINATION ${cxx_library_folder} COMPONENT programs)
install(FILES "${package}/copyright.libstdc++" DESTINATION "${CMAKE_INSTALL_DOCDIR}" COMPONENT programs)
set(program "\"$<TARGET_FILE:armazem>\"")
install_output(armazem.1.gz "${CMAKE_INSTALL_MANDIR}/man1" "${program} man COMMAND gzip -9n")
install_output(armazem share/bash-completion/completions "${program} completion bash")
install_output(_armazem share/zsh/vendor-completions "${program} completion zsh")
install_output(armazem.fish share/fish/vendor_completions.d "${program} completion fish")
install_output(armazem-bench.1.gz "${CMAKE_INSTALL_MANDIR}/man1" "echo .so man1/armazem.1 COMMAND gzip -9n")
install(FILES "${package}/armazem.service" "${package}/armazem-worker.service" "${package}/armazem-cluster.service"
  "${package}/armazem-redis.service" DESTINATION lib/systemd/system)
install(FILES "${package}/etc/armazem/armazem.toml" "${package}/etc/armazem/worker.toml"
  DESTINATION "${CMAKE_INSTALL_DOCDIR}/examples")
install(FILES LICENSE DESTINATION "${CMAKE_INSTALL_DOCDIR}" RENAME copyright)
# Lua is linked statically, so its licence comes with the program.
install(FILES /usr/share/doc/liblua5.1-0-dev/copyright DESTINATION "${CMAKE_INSTALL_DOCDIR}" RENAME copyright.lua OPTIONAL)
install_output(changelog.gz "${CMAKE_INSTALL_DOCDIR}" "gzip -9nc \"${CMAKE_SOURCE_DIR}/CHANGELOG.md\"")

# armazem-cluster: the code and the templates of the cluster, in the same places as in the source.
install(PROGRAMS "${package}/armazem-cluster" TYPE BIN)
install_output(armazem-cluster.1.gz "${CMAKE_INSTALL_MANDIR}/man1" "gzip -9nc \"${package}/armazem-cluster.1\"")
install(FILES scripts/arguments.py DESTINATION share/armazem/scripts)
install(DIRECTORY scripts/cluster scripts/first_start DESTINATION share/armazem/scripts
  FILES_MATCHING PATTERN "*.py" PATTERN __pycache__ EXCLUDE)
install(DIRECTORY deploy/haproxy deploy/keepalived deploy/nginx deploy/postgres deploy/rabbitmq deploy/redis
  DESTINATION share/armazem/deploy FILES_MATCHING PATTERN "*.in" PATTERN "*.erl")
install(PROGRAMS deploy/rabbitmq/start-node.sh DESTINATION share/armazem/deploy/rabbitmq)

# A package fits one release of Debian, whose libraries it uses. That of a newer release counts as newer.
set(release "")
if(EXISTS /etc/os-release)
  file(STRINGS /etc/os-release release REGEX "^VERSION_ID=")
endif()
string(REGEX REPLACE "[^0-9.]" "" release "${release}")
set(revision "1+deb${release}")
string(TIMESTAMP now "%a, %d %b %Y %H:%M:%S +0000" UTC)
set(CPACK_PACKAGE_CONTACT "The Armazém authors <maintainers@armazem.example>")
file(WRITE "${made}/changelog.Debian" "armazem (${PROJECT_VERSION}-${revision}) stable; urgency=medium

  * See changelog.gz.

 -- ${CPACK_PACKAGE_CONTACT}  ${now}
")
install_output(changelog.Debian.gz "${CMAKE_INSTALL_DOCDIR}" "gzip -9nc \"${made}/changelog.Debian\"")

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "durable key-value store with a REST API")
set(CPACK_PACKAGE_DESCRIPTION "One server keeps its data in an embedded database. Several servers
 share Redis, RabbitMQ, and PostgreSQL or CockroachDB. This package has the
 server, the worker, their services, the command-line client, the load
 generator, and armazem-cluster, which runs a cluster on several machines.")
set(CPACK_STRIP_FILES ON)
set(CPACK_INSTALLED_DIRECTORIES "${package}/etc;/etc")
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_RELEASE "${revision}")
set(CPACK_DEBIAN_PACKAGE_SECTION database)
set(CPACK_DEBIAN_PACKAGE_DEPENDS "adduser, ca-certificates")
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS ca-certificates)
set(CPACK_DEBIAN_PACKAGE_SUGGESTS
  "python3, openssl, haproxy, nginx-light, rabbitmq-server, redis-server, postgresql, patroni, python3-psycopg2, python3-etcd, \
etcd-server, pgbackrest, curl, keepalived")
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA
  "${package}/conffiles" "${package}/postinst" "${package}/prerm" "${package}/postrm")
include(CPack)
