# Fog's view of the images: usage: fog_flow.rb FILE PROJECT. Each line printed is {"what", "good", "detail"}.
require 'fog/openstack'
require 'json'

def equal(what, got, expected)
  puts({ what: what, good: got == expected, detail: "#{got.inspect}, expected #{expected.inspect}" }.to_json)
end

file, project = ARGV
account = { openstack_auth_url: ENV['OS_AUTH_URL'], openstack_username: ENV['OS_USERNAME'],
            openstack_api_key: ENV['OS_PASSWORD'], openstack_project_name: ENV['OS_PROJECT_NAME'],
            openstack_domain_name: 'Default', connection_options: { ssl_ca_file: ENV['OS_CACERT'] } }
images = Fog::OpenStack::Image.new(account).images
image = images.create(name: 'fog', disk_format: 'raw', container_format: 'bare', visibility: 'shared', tags: ['one'])
File.open(file, 'rb') { |data| image.upload_data(data) }
image = images.get(image.id)
equal('upload_data', [image.status, image.size], ['active', File.size(file)])
image.name = 'from fog'
image.save
image.update(min_ram: 64)
image.add_tag('two')
image.remove_tag('one')
image = images.get(image.id)
equal('save, update and tags', [image.name, image.min_ram, image.tags], ['from fog', 64, ['two']])
image.add_member(project)
equal('members', image.members.map { |member| member['member_id'] }, [project])
image.remove_member(project)
image.deactivate
equal('deactivate', images.get(image.id).status, 'deactivated')
image.reactivate
data = +''
image.download_data(response_block: ->(piece, _, _) { data << piece })
equal('download_data', data.b == File.binread(file), true)
equal('find_by_name', images.find_by_name('from fog').map(&:id), [image.id])
image.destroy
equal('destroy', images.all.map(&:id).include?(image.id), false)
